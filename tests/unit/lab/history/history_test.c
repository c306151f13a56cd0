/* Stored histories: what events come out of each notation (as JSON lines), and where and why malformed ones are refused. */
#include "lab/history/history.h"

#include <lauxlib.h>

#include "base/prng.h"
#include "script/codec.h"
#include "script/script.h"
#include "test.h"

static struct script *script;

static int set_up(void **state)
{
  (void)state;
  script = script_new(&(struct script_config){.path = "history_test"});
  lua_settop(script_lua(script), 0);
  return 0;
}

static int tear_down(void **state)
{
  (void)state;
  script_free(script);
  return 0;
}

/* Reads a text in chunks of many sizes. Each time, the events as lines, or the message, must be `expected`. Returns the format. */
static enum history_format assert_read(const char *name, struct slice text, int result, const char *expected)
{
  static const size_t chunks[] = {4, 5, 7, 129, 130, 131, 157, 0};
  lua_State *L = script_lua(script);
  struct history_file file = {.name = name, .file = tmpfile()};
  assert_int_equal(fwrite(text.ptr, 1, text.len, file.file), text.len);
  for (size_t k = 0; k < sizeof chunks / sizeof *chunks; k++) {
    struct buf out = {0};
    struct codec_error error;
    codec_error_init(&error);
    assert_int_equal(fseek(file.file, 0, SEEK_SET), 0);
    file.chunk_bytes = chunks[k];
    int found = history_read(L, &file, &out);
    assert_int_equal(lua_gettop(L), found == 0);
    for (lua_Integer i = 1; found == 0 && lua_geti(L, 1, i) != LUA_TNIL; i++) {
      assert_int_equal(codec_encode(script, L, -1, &out, &error), 0);
      buf_append_char(&out, '\n');
      lua_pop(L, 1);
    }
    buf_append_char(&out, '\0');
    assert_string_equal(out.data, expected);
    assert_int_equal(found, result);
    lua_settop(L, 0);
    buf_free(&out);
  }
  assert_int_equal(fclose(file.file), 0);
  return file.format;
}

/* The text, called `name`, is read as `format`; its events are these lines. */
static void assert_events(const char *name, const char *text, enum history_format format, const char *lines)
{
  assert_int_equal(assert_read(name, slice_of(text, strlen(text)), 0, lines), format);
}

/* The text is refused with exactly this message. */
static void assert_refused_bytes(const char *name, struct slice text, const char *expected)
{
  assert_read(name, text, -1, expected);
}

static void assert_refused(const char *name, const char *text, const char *expected)
{
  assert_refused_bytes(name, slice_of(text, strlen(text)), expected);
}

#define READ(n, time) "{\"f\":\"read\",\"index\":" #n ",\"process\":4,\"time\":" #time ",\"type\":\"invoke\",\"value\":null}\n"

/* ---- EDN ---- */

TEST(test_edn_vector_list_or_sequence)
{
  static const char op[] = "{:process 4, :type :invoke, :f :read, :value nil}";
  static const char *const forms[] = {"[%s\n %s]",
                                      "(%s %s)",
                                      "%s\n%s\n",
                                      "%s%s",
                                      "; first\n[%s ; one\n %s] ; end\n",
                                      "#jepsen.history.DenseHistory [%s %s]",
                                      "#jepsen.history.Op%s #jepsen.history.Op %s",
                                      "\xef\xbb\xbf[%s %s]",
                                      "#_ [] %s #_ :x %s"};
  for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
    char text[256];
    snprintf(text, sizeof text, forms[i], op, op);
    assert_events("a.edn", text, HISTORY_EDN, READ(0, 0) READ(1, 1000000));
  }
}

TEST(test_edn_members)
{
  assert_events("a.edn",
                "{:index 7 :time 12 :type :invoke :process 0 :f :cas :value [0 [1 2]]}\n"
                "{:type :fail :process 0 :f :cas :value [0 [1 2]] :error [:precondition-failed \"no\"]}\n"
                "{:type :ok :process 1 :f :read :value #{1 2} :final? true :error nil}\n"
                "{:type :ok :process 1 :f :read :value nil :final? false}\n"
                "{\"type\" \"ok\" \"process\" 1 \"f\" \"read\" \"final\" true}\n"
                "{:process :nemesis, :type :info, :f :start-partition, :value \"Cut off\", :time nil, :node \"n1\"}\n",
                HISTORY_EDN,
                "{\"f\":\"cas\",\"index\":0,\"process\":0,\"time\":12,\"type\":\"invoke\",\"value\":[0,[1,2]]}\n"
                "{\"error\":[\"precondition-failed\",\"no\"],\"f\":\"cas\",\"index\":1,\"process\":0,\"time\":12,\"type\":\"fail\","
                "\"value\":[0,[1,2]]}\n"
                "{\"f\":\"read\",\"final\":true,\"index\":2,\"process\":1,\"time\":12,\"type\":\"ok\",\"value\":[1,2]}\n"
                "{\"f\":\"read\",\"index\":3,\"process\":1,\"time\":12,\"type\":\"ok\",\"value\":null}\n"
                "{\"f\":\"read\",\"final\":true,\"index\":4,\"process\":1,\"time\":12,\"type\":\"ok\",\"value\":null}\n"
                "{\"f\":\"start-partition\",\"index\":5,\"node\":\"n1\",\"process\":\"nemesis\",\"time\":12,\"type\":\"info\","
                "\"value\":\"Cut off\"}\n");
}

TEST(test_an_empty_history_must_say_so)
{
  assert_events("a.edn", "[]", HISTORY_EDN, "");
  assert_events("a.json", " [ ] ", HISTORY_JSON, "");
  assert_refused("a.edn", "", "a.edn: no operation in it");
  assert_refused("a.edn", " ; nothing\n", "a.edn: no operation in it");
  assert_refused("a.json", "\n \n", "a.json: no operation in it");
  assert_refused("a.log", "INFO  jepsen.core - Everything looks good!\n",
                 "a.log: no line of it is an operation (INFO  jepsen.util - 0<tab>:invoke<tab>:read<tab>nil)");
}

#define OP "{:process 4, :type :invoke, :f :read, :value nil}"

TEST(test_malformed_edn_says_where)
{
  assert_refused("h/a.edn", "[" OP "\n {:process 4, :type :invoke, :f :read, :value 1/x}]", "h/a.edn:2:47: not a number: 1/x");
  assert_refused("a.edn", "[" OP "\n" OP, "a.edn:1:1: '[' is never closed");
  assert_refused("a.edn", "[" OP "\n" OP ")", "a.edn:2:50: a value expected, not ')'");
  assert_refused("a.edn", "[" OP "]\n\n [", "a.edn:3:2: nothing expected behind the end of the history");
  assert_refused("a.edn", OP "\n[]", "a.edn:2:1: an operation (a map) expected");
  assert_refused("a.edn", "[1]", "a.edn:1:2: an operation (a map) expected");
  assert_refused("a.edn", "[[]]", "a.edn:1:2: an operation (a map) expected");
  assert_refused("a.edn", "hello world", "a.edn:1:1: an operation (a map) expected");
  assert_refused("a.edn", "[" OP "\n{:process 4, :type", "a.edn:2:1: '{' is never closed");
  assert_refused("a.edn", "[{:v \"\xc3\xa9\xe2\x82\xac\" ]", "a.edn:1:11: '}' expected, not ']'"); /* characters, not bytes */
  assert_refused("a.edn", "[" OP "] #_", "a.edn:1:55: a value expected, but the text ends");
  assert_refused("a.edn", "\xef\xbb\xbf]", "a.edn:1:1: a value expected, not ']'");
  assert_refused_bytes("a.edn",
                       slice_of("\x7f"
                                "ELF\2\1\0\0",
                                8),
                       "a.edn:1:1: a value expected, not byte 0x7f");
}

TEST(test_operations_must_be_complete)
{
  assert_refused("a.edn", "\n {}", "a.edn:2:2: an operation of type invoke, ok, fail or info expected, not nil");
  assert_refused("a.edn", "{:type :okay :process 1 :f :read}",
                 "a.edn:1:1: an operation of type invoke, ok, fail or info expected, not \"okay\"");
  assert_refused("a.edn", "{:type 3 :process 1 :f :read}", "a.edn:1:1: an operation of type invoke, ok, fail or info expected, not 3");
  assert_refused("a.edn", "{:type [] :process 1 :f :read}",
                 "a.edn:1:1: an operation of type invoke, ok, fail or info expected, not a collection");
  assert_refused("a.edn", "{:type :ok :f :read}",
                 "a.edn:1:1: an operation whose process is an integer from 0 on, or nemesis, expected, not nil");
  assert_refused("a.edn", "{:type :ok :process -1 :f :read}",
                 "a.edn:1:1: an operation whose process is an integer from 0 on, or nemesis, expected, not -1");
  assert_refused("a.edn", "{:type :ok :process 1.5 :f :read}",
                 "a.edn:1:1: an operation whose process is an integer from 0 on, or nemesis, expected, not 1.5");
  assert_refused("a.edn", "{:type :ok :process :c1 :f :read}",
                 "a.edn:1:1: an operation whose process is an integer from 0 on, or nemesis, expected, not \"c1\"");
  assert_refused("a.edn", "{:type :ok :process 1}", "a.edn:1:1: an operation whose f is a name expected, not nil");
  assert_refused("a.edn", "{:type :ok :process 1 :f true}", "a.edn:1:1: an operation whose f is a name expected, not boolean");
  assert_refused("a.edn", "{:type :ok :process 1 :f :read :time \"5\"}",
                 "a.edn:1:1: an operation whose time is an integer expected, not \"5\"");
  assert_refused("a.edn", "{:type :ok :process 1 :f :read :index 0.5}",
                 "a.edn:1:1: an operation whose index is an integer expected, not 0.5");
  assert_refused("a.edn", "{:type \"o\\u001b[2Jk\" :process 1 :f :read}", /* nothing that a terminal would obey */
                 "a.edn:1:1: an operation of type invoke, ok, fail or info expected, not \"o\\x1b[2Jk\"");
}

TEST(test_times_go_on)
{
  assert_events("a.edn", "{:type :ok :process 1 :f :read}{:type :ok :process 1 :f :read :time 7}{:type :ok :process 1 :f :read}",
                HISTORY_EDN,
                "{\"f\":\"read\",\"index\":0,\"process\":1,\"time\":0,\"type\":\"ok\",\"value\":null}\n"
                "{\"f\":\"read\",\"index\":1,\"process\":1,\"time\":7,\"type\":\"ok\",\"value\":null}\n"
                "{\"f\":\"read\",\"index\":2,\"process\":1,\"time\":7,\"type\":\"ok\",\"value\":null}\n");
  assert_events("a.edn",
                "{:index 0 :type :ok :process 1 :f :read :time 9223372036854775807}{:index 1 :type :ok :process 1 :f :read}"
                "{:index 7.0 :type :ok :process 1 :f :read :time 5.0}",
                HISTORY_EDN,
                "{\"f\":\"read\",\"index\":0,\"process\":1,\"time\":9223372036854775807,\"type\":\"ok\",\"value\":null}\n"
                "{\"f\":\"read\",\"index\":1,\"process\":1,\"time\":9223372036854775807,\"type\":\"ok\",\"value\":null}\n"
                "{\"f\":\"read\",\"index\":7,\"process\":1,\"time\":5,\"type\":\"ok\",\"value\":null}\n");
}

/* ---- the log ---- */

TEST(test_log)
{
  assert_events("a.log",
                "INFO  jepsen.core - Worker 3 starting\n"
                "INFO  jepsen.util - 4\t:invoke\t:cas\t[2 4]\n"
                "INFO  jepsen.util - 4\t:fail\t:cas\t[2 4]\n"
                "2014-06-01 INFO  jepsen.util - 4\t:ok\t:read\tnil\r\n"
                "INFO  jepsen.util - :nemesis\t:info\t:start\t:cut\n"
                "INFO  jepsen.util - Run complete, writing\n"
                "INFO  jepsen.util - 3\t:info\t:write\t:timed-out\n"
                "INFO  jepsen.util - 4\t:info\t:cas\t:timed-out\n"
                "INFO  jepsen.util - 3\t:fail\t:read\t[0 nil]\t:timed-out\n"
                "INFO [2020-01-01] jepsen worker 3 - jepsen.util 3\t:ok\t:read\t\"a\\tb\"",
                HISTORY_LOG,
                "{\"f\":\"cas\",\"index\":0,\"process\":4,\"time\":0,\"type\":\"invoke\",\"value\":[2,4]}\n"
                "{\"f\":\"cas\",\"index\":1,\"process\":4,\"time\":1000000,\"type\":\"fail\",\"value\":[2,4]}\n"
                "{\"f\":\"read\",\"index\":2,\"process\":4,\"time\":2000000,\"type\":\"ok\",\"value\":null}\n"
                "{\"f\":\"start\",\"index\":3,\"process\":\"nemesis\",\"time\":3000000,\"type\":\"info\",\"value\":\"cut\"}\n"
                "{\"error\":\"timed-out\",\"f\":\"write\",\"index\":4,\"process\":3,\"time\":4000000,\"type\":\"info\",\"value\":null}\n"
                "{\"error\":\"timed-out\",\"f\":\"cas\",\"index\":5,\"process\":4,\"time\":5000000,\"type\":\"info\",\"value\":[2,4]}\n"
                "{\"error\":\"timed-out\",\"f\":\"read\",\"index\":6,\"process\":3,\"time\":6000000,\"type\":\"fail\",\"value\":[0,null]}\n"
                "{\"f\":\"read\",\"index\":7,\"process\":3,\"time\":7000000,\"type\":\"ok\",\"value\":\"a\\tb\"}\n");
}

#define LINE "INFO  jepsen.util - 4\t:invoke\t:read\tnil\n"

TEST(test_malformed_log_says_where)
{
  assert_refused("a.log", LINE "INFO  jepsen.util - 4\t:invoke\t:read\n",
                 "a.log:2:21: four fields of an operation expected: process, :type, :f and value");
  assert_refused("a.log", LINE "INFO  jepsen.util - 4\t:invoke\t:write\t[1 2\n" LINE, "a.log:2:38: '[' is never closed");
  assert_refused("a.log", LINE LINE "INFO  jepsen.util - 4\t:begin\t:write\t1\n",
                 "a.log:3:21: an operation of type invoke, ok, fail or info expected, not \"begin\"");
  assert_refused("a.log", "INFO  jepsen.util - x\t:ok\t:write\t1\n",
                 "a.log:1:21: an operation whose process is an integer from 0 on, or nemesis, expected, not \"x\"");
  assert_refused("a.log", "INFO  jepsen.util - 4\t:ok\t:write\t1 2\n", "a.log:1:36: nothing expected behind the value of this operation");
  assert_refused("a.log", LINE LINE LINE LINE LINE "x.y: 4\t:inv",
                 "a.log:6:6: four fields of an operation expected: process, :type, :f and value");
  assert_refused("a.log", "4 :done :read 1", "a.log:1:1: an operation of type invoke, ok, fail or info expected, not \"done\"");
  assert_refused("a.log", "{}", "a.log: no line of it is an operation (INFO  jepsen.util - 0<tab>:invoke<tab>:read<tab>nil)");
}

/* ---- JSON ---- */

TEST(test_json)
{
  static const char events[] = "{\"f\":\"add\",\"index\":0,\"process\":0,\"time\":7,\"type\":\"invoke\",\"value\":9007199254740993}\n"
                               "{\"f\":\"read\",\"final\":true,\"index\":1,\"process\":1,\"time\":7,\"type\":\"ok\",\"value\":[1,[]]}\n"
                               "{\"f\":\"kill\",\"index\":2,\"process\":\"nemesis\",\"time\":7,\"type\":\"info\",\"value\":null}\n";
  assert_events("a.jsonl",
                "{\"index\":0,\"time\":7,\"process\":0,\"type\":\"invoke\",\"f\":\"add\",\"value\":9007199254740993}\r\n\n"
                " {\"process\":1,\"type\":\"ok\",\"f\":\"read\",\"value\":[1,[]],\"final\":true,\"error\":null} \n"
                "{\"process\":\"nemesis\",\"type\":\"info\",\"f\":\"kill\"}",
                HISTORY_JSON, events);
  assert_events("a.json",
                "[{\"index\":0,\"time\":7,\"process\":0,\"type\":\"invoke\",\"f\":\"add\",\"value\":9007199254740993},\n"
                " {\"process\":1,\"type\":\"ok\",\"f\":\"read\",\"value\":[1,[]],\"final\":true},\n"
                "{\"process\":\"nemesis\",\"type\":\"info\",\"f\":\"kill\"}\n]\n",
                HISTORY_JSON, events);
  assert_events("again.jsonl", events, HISTORY_JSON, events);
}

#define OBJECT "{\"process\":4,\"type\":\"invoke\",\"f\":\"read\"}"

TEST(test_malformed_json_says_where)
{
  assert_refused("a.jsonl", OBJECT "\n{\"process\":4,\"type\"\n", "a.jsonl:2:20: unexpected end of text");
  assert_refused("a.jsonl", OBJECT "\n[1]\n", "a.jsonl:2:1: an operation (an object) expected");
  assert_refused("a.jsonl", OBJECT "\n\n\n  {\"type\":\"ok\",\"f\":\"x\"}\n",
                 "a.jsonl:4:3: an operation whose process is an integer from 0 on, or nemesis, expected, not nil");
  assert_refused("a.json", "[" OBJECT ",\n 3]", "a.json:2:2: an operation (an object) expected");
  assert_refused("a.json", "[" OBJECT ",\n " OBJECT, "a.json:2:42: unexpected end of text");
}

/* ---- the notation ---- */

TEST(test_other_names_are_judged_by_content)
{
  assert_events("history", "\n  [" OP "]", HISTORY_EDN, READ(0, 0));
  assert_events("history.txt", OP, HISTORY_EDN, READ(0, 0));
  assert_events("history.txt", "; comment\n(" OP ")", HISTORY_EDN, READ(0, 0));
  assert_events("history.txt", "#jepsen.history.Op" OP, HISTORY_EDN, READ(0, 0));
  assert_events("history.txt", LINE, HISTORY_LOG, READ(0, 0));
  assert_events("history.txt", OBJECT, HISTORY_JSON, READ(0, 0));
  assert_events("history.txt", "[ " OBJECT "]", HISTORY_JSON, READ(0, 0));
  assert_refused("history.txt", "once upon a time", "history.txt: neither EDN nor JSON nor lines of Jepsen's log");
  assert_refused("history.txt", "", "history.txt: neither EDN nor JSON nor lines of Jepsen's log");
  assert_refused("edn", OBJECT "{", "edn:1:42: unexpected end of text");
}

TEST(test_spellings_of_one_operation)
{
  static const char *const logs[] = {
      "4\t:invoke\t:read\tnil",
      "INFO  jepsen.util - 4   :invoke :read   nil\r",
      "2026-01-01 00:00:00,000{GMT}\tINFO\t[jepsen worker 4] jepsen.print: 4\t:invoke\t:read\tnil",
      "[main] my.logger 4 :invoke :read nil\nINFO jepsen.core: {:count 3 :ok :all}\n :process 4 :type :ok :f :read\n3 ok of 5",
  };
  for (size_t i = 0; i < sizeof logs / sizeof *logs; i++) {
    assert_events("history.txt", logs[i], HISTORY_LOG, READ(0, 0));
  }
  assert_events("a.log", "{:process 4.0 :type :invoke :f :read}\xef\xbb\xbf{:process 4N :type :invoke :f :read}", HISTORY_EDN,
                READ(0, 0) READ(1, 1000000));
  assert_events("a.json", "{\r \"process\": 4,\r \"type\": \"invoke\",\r \"f\": \"read\"\r}\r" OBJECT, HISTORY_JSON,
                READ(0, 0) READ(1, 1000000));
}

TEST(test_integers_beyond_64_bits_are_text)
{
  static const char event[] = "{\"f\":\"a\",\"index\":0,\"process\":0,\"time\":0,\"type\":\"ok\",\"value\":[\"9223372036854775808N\","
                              "-9223372036854775808,\"99999999999999999999\",0.5]}\n";
  assert_events("a", "{:f :a :process 0 :type :ok :value [9223372036854775808N -9223372036854775808N \"99999999999999999999\" 0.5]}",
                HISTORY_EDN, event);
  assert_events("a",
                "{\"f\":\"a\",\"process\":0,\"type\":\"ok\",\"value\":[9223372036854775808,-9223372036854775808,\"99999999999999999999\",0."
                "50000000000000000000]}",
                HISTORY_JSON, event);
}

/* Appends canonical JSON. */
static void draw_value(struct prng *p, struct buf *out, int depth)
{
  static const char *const plain[] = {"null", "true", "false", "-1.5", "[]", "{}", "\"\""};
  uint64_t kind = prng_below(p, depth < 4 ? 5 : 3);
  if (kind == 0) {
    buf_append_str(out, plain[prng_below(p, sizeof plain / sizeof *plain)]);
  } else if (kind == 1) {
    buf_printf(out, "%lld", (long long)prng_below(p, UINT64_MAX >> prng_below(p, 64)));
  } else if (kind == 2) {
    buf_printf(out, "\"%0*d\"", (int)prng_below(p, 60), (int)prng_below(p, 1000));
  } else {
    buf_append_str(out, kind == 3 ? "[" : "{\"a\":");
    draw_value(p, out, depth + 1);
    buf_append_str(out, kind == 3 ? "," : ",\"b\":");
    draw_value(p, out, depth + 1);
    buf_append_str(out, kind == 3 ? "]" : "}");
  }
}

TEST(test_random_events_come_back_from_json_and_from_edn_in_utf16)
{
  struct prng p;
  struct buf json = {0};
  struct buf edn = {0};
  prng_init(&p, 1);
  for (int i = 0; i < 1000; i++) {
    buf_printf(&json, "{\"f\":\"a\",\"index\":%d,\"process\":0,\"time\":%d,\"type\":\"ok\",\"value\":", 2 * i, i);
    draw_value(&p, &json, 0);
    buf_append_str(&json, "}\n");
  }
  buf_append_char(&json, '\0');
  assert_events("a", json.data, HISTORY_JSON, json.data);
  for (const char *c = json.data; *c != '\0'; c++) {
    bool is_null = strncmp(c, "null", 4) == 0;
    char one[] = {*c, '\0'};
    for (const char *e = is_null ? "nil" : *c == ':' ? " " : *c == '\n' ? " #_ x ; ]\r\n" : one; *e != '\0'; e++) {
      buf_append(&edn, (char[]){*e, '\0'}, 2);
    }
    c += is_null ? 3 : 0;
  }
  assert_read("a.edn", buf_slice(&edn), 0, json.data);
  buf_free(&json);
  buf_free(&edn);
}

int main(void)
{
  return test_run(set_up, tear_down);
}
