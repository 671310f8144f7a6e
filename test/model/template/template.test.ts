/** Templates with the results that Docker's CLI gives for them (`docker context inspect --format`). */
import test from "ava";
import { TITLE_FUNCTIONS } from "../../../src/model/template/functions.js";
import { TemplateError } from "../../../src/model/template/syntax.js";
import { Template } from "../../../src/model/template/template.js";
import type { Value } from "../../../src/model/template/values.js";

const DATA: Value = {
  Name: "default",
  Endpoints: new Map([["docker", { Host: "unix:///run/docker.sock", SkipTLSVerify: false }]]),
  Labels: new Map([
    ["b", "2"],
    ["a", "1"],
  ]),
  Storage: { MetadataPath: "/m", TLSPath: "/t" },
  None: undefined,
};

const FILLED: Readonly<Record<string, readonly (readonly [string, string])[]>> = {
  "text, trimmed space and comments": [
    ["plain } text { {", "plain } text { {"],
    ["a {{- .Name -}} b", "adefaultb"],
    ['a  {{- " x " -}}  b', "a x b"],
    ["a {{- /* c */ -}} b{{/* two\nlines */}}", "ab"],
    ["{{if true}}\n  x\n{{- end}}\n", "\n  x\n"],
    ["{{.Name\n}}", "default"],
    ["{{3 -}} y", "3y"],
  ],
  constants: [
    ['{{"{{.Data}}"}}', "{{.Data}}"],
    ['{{`raw "x" \\n`}}', 'raw "x" \\n'],
    ['{{"a\\tb\\x41\\u00e9\\101\\\\\\""}}', 'a\tbA\u00e9A\\"'],
    [
      "{{1}} {{1.5}} {{-3}} {{0x10}} {{1e3}} {{1_000}} {{0.00001}} {{0.0001}} {{true}}",
      "1 1.5 -3 16 1000 1000 1e-05 0.0001 true",
    ],
  ],
  "fields, maps and whole values": [
    ["{{.Endpoints.docker.Host}}", "unix:///run/docker.sock"],
    ['{{(index .Endpoints "docker").SkipTLSVerify}}', "false"],
    ['{{index .Labels "a"}}{{index .Labels "nope"}}', "1"],
    ["{{.Labels}} {{.Storage}} {{.None}}", "map[a:1 b:2] {/m /t} <no value>"],
    ["{{json .Labels}} {{json .Storage}}", '{"a":"1","b":"2"} {"MetadataPath":"/m","TLSPath":"/t"}'],
    ['{{json "<a>& "}}', '"<a>& "'],
  ],
  conditions: [
    ['{{if eq .Name "x"}}1{{else if eq .Name "default"}}2{{else}}3{{end}}', "2"],
    ['{{if eq .Name "x"}}1{{else if eq .Name "y"}}2{{else}}3{{end}}', "3"],
    ["{{with .Storage}}{{.TLSPath}}{{$.Name}}{{end}}{{with .None}}x{{else}}{{.Name}}{{end}}", "/tdefaultdefault"],
    ['{{and 1 0 2}} {{and 1 2}} {{or 0 "" 3}} {{or 0 ""}}|', "0 2 3 |"],
    ['{{if or .Name (eq 1 "x")}}the rest is not read{{end}}', "the rest is not read"],
    [
      '{{eq "a" "b" "a"}} {{ne 1 2}} {{lt 1 2}} {{le 2 2}} {{gt "b" "a"}} {{ge 1 2}} {{not .None}}',
      "true true true true true false true",
    ],
  ],
  loops: [
    ["{{range $k, $v := .Labels}}{{$k}}={{$v}};{{end}}", "a=1;b=2;"],
    ["{{range .None}}x{{else}}none{{end}}", "none"],
    ['{{range $i, $e := split "a,b,c" ","}}{{if $i}}-{{end}}{{$i}}{{$e}}{{end}}', "0a-1b-2c"],
    ['{{range split "a,b,c" ","}}{{if eq . "b"}}{{continue}}{{end}}{{.}}{{end}}', "ac"],
    ['{{range split "a,b,c" ","}}{{if eq . "b"}}{{break}}{{end}}{{.}}{{end}}', "a"],
  ],
  "variables and templates by name": [
    ["{{$x := 1}}{{if true}}{{$x = 2}}{{end}}{{$x}}", "2"],
    ["{{$x := 1}}{{if true}}{{$x := 2}}{{end}}{{$x}}", "1"],
    ['{{define "t"}}[{{$}}]{{end}}{{template "t" .Name}}{{template "t" 3}}', "[default][3]"],
    ['{{block "b" .Name}}({{.}}){{end}}', "(default)"],
  ],
  functions: [
    ['{{ .Name | upper | printf "%-10s|" }}', "DEFAULT   |"],
    ['{{len .Name}} {{len "é"}} {{len (split "a,b" ",")}} {{len .Labels}}', "7 2 2 2"],
    ['{{index (split "a,b" ",") 1}} {{slice "abcdef" 1 3}} {{slice "abc" 1}}', "b bc bc"],
    ['{{join (split "a b c" " ") "-"}} {{join "-" "a" "b"}}', "a-b-c a-b"],
    [`{{title "hello world it's a_b 1c"}} {{lower "ABC"}} {{truncate "abcdef" 3}}`, "Hello World It'S A_b 1c abc abc"],
    ['{{pad "x" 2 3}}|{{pad "" 2 3}}|', "  x   ||"],
    ['{{println "a" 1 true}}{{print "a" 1 2 "b" 3 4}}', "a 1 true\na1 2b3 4"],
    [`{{html "<a href='x'>&"}} {{urlquery "a b&c=d/é"}}`, "&lt;a href=&#39;x&#39;&gt;&amp; a+b%26c%3Dd%2F%C3%A9"],
  ],
  printf: [
    [
      '{{printf "%s %v %d %q %x %X %o %b %c %t %%" "a" "b" 3 "c\\"d" 255 255 8 5 65 true}}',
      'a b 3 "c\\"d" ff FF 10 101 A true %',
    ],
    ['{{printf "%5d|%-5d|%05d|%+d|%*d" 42 42 42 42 4 42}}', "   42|42   |00042|+42|  42"],
    [
      '{{printf "%.2f %8.3f %e %g %.3s" 3.14159 2.5 12345.678 0.00001 "abcdef"}}',
      "3.14    2.500 1.234568e+04 1e-05 abc",
    ],
    ['{{printf "%d" "a"}} {{printf "%d"}} {{printf "%d" 1 2}}', "%!d(string=a) %!d(MISSING) 1%!(EXTRA int=2)"],
  ],
};

for (const [title, cases] of Object.entries(FILLED)) {
  test(title, (t) => {
    for (const [text, expected] of cases) {
      t.is(new Template(text).fill(DATA), expected, text);
      t.notThrows(() => new Template(text).check(DATA), text);
    }
  });
}

const REFUSED: readonly (readonly [string, RegExp])[] = [
  ["{{.Nope}}", /^unknown field \.Nope: the available fields are \.Name, \.Endpoints, /],
  ["{{.Storage.Nope}}", /^unknown field \.Storage\.Nope: the fields of \.Storage are \.MetadataPath, \.TLSPath$/],
  ["{{.Name.Foo}}", /^unknown field \.Name\.Foo: \.Name is a string$/],
  ["{{.Storage.constructor}}", /^unknown field/],
  [
    "{{.Labels.nope}}",
    /^\.Labels has no key nope \(for an optional key, write index \.Labels "nope", which gives an empty value\)$/,
  ],
  ["{{foo}}", /^function foo not defined: use and, eq, /],
  ["{{constructor}}", /^function constructor not defined/],
  ["{{$x}}", /undefined variable \$x/],
  ["{{if true}}{{$x := 2}}{{end}}{{$x}}", /undefined variable \$x/],
  ["{{}}", /a value is missing/],
  ["{{.Name", /unclosed/],
  ['{{"unclosed}}', /unterminated string/],
  ["{{'x'}}", /double quotes/],
  ["{{.Name)}}", /unexpected \)/],
  ["{{(.Name}}", /unclosed \(/],
  ["{{if .Name}}x", /\{\{if\}\} has no \{\{end\}\}/],
  ["{{end}}", /unexpected \{\{/],
  ["{{break}}", /outside \{\{range\}\}/],
  ['{{"a" | "b"}}', /only a function can follow/],
  ['{{"a"}}{{"a""b"}}', /a space is missing/],
  ['{{.Name "x"}}', /not a function/],
  ["{{upper}}", /^upper takes at least 1 argument, not 0$/],
  ['{{upper "a" "b"}}', /^upper takes at most 1 argument, not 2$/],
  ["{{upper 3}}", /^upper: expected a string, got a number$/],
  ['{{eq 1 "1"}}', /^eq: a number cannot be compared with a string$/],
  ['{{index (split "a,b" ",") 2}}', /index 2 out of range: the length is 2/],
  ['{{range "abc"}}{{end}}', /needs a list or a map/],
  ['{{template "nope"}}', /undefined template "nope"/],
  ['{{define "t"}}{{template "t"}}{{end}}{{template "t"}}', /nested too deeply/],
  [`${"{{if true}}".repeat(200)}${"{{end}}".repeat(200)}`, /nested too deeply/],
  [
    "{{range 1000}}{{range 1000}}{{end}}x{{end}}{{range 1000}}{{range 1000}}x{{end}}{{end}}",
    /exceeds the execution limit/,
  ],
  ['{{$x := "ab"}}{{range 60}}{{$x = printf "%s%s" $x $x}}{{end}}', /too long/],
  ['{{pad "x" 999999999 0}}', /too many/],
];

for (const [text, reason] of REFUSED) {
  test(`${text.slice(0, 60)} is refused: ${reason.source}`, (t) => {
    const error = t.throws(() => new Template(text).fill(DATA), { instanceOf: TemplateError });
    t.regex(error.message, reason);
  });
}

test("a check finds errors in branches that are not taken, and ignores those that depend on the data", (t) => {
  const check = (text: string, kind?: "sample") => new Template(text).check(DATA, kind);
  for (const text of [
    "{{if .None}}{{.Nope}}{{end}}",
    "{{if .Name}}{{else}}{{.Nope}}{{end}}",
    "{{range .None}}{{$.Nope}}{{end}}",
    "{{if or .Name .Nope}}{{end}}",
    "{{with .None}}{{upper}}{{end}}",
    '{{define "t"}}{{$.Nope}}{{end}}{{if .None}}{{template "t" .}}{{end}}',
  ]) {
    t.throws(() => check(text), { instanceOf: TemplateError }, text);
    t.notThrows(() => new Template(text).fill(DATA), text);
  }
  for (const text of [
    '{{if index .Labels "x"}}{{.Labels.x}}{{end}}',
    "{{range .None}}{{.Any.Thing}}{{end}}",
    '{{define "t"}}{{if .None}}{{template "t" .None}}{{template "t" .None}}{{end}}{{end}}{{template "t" .}}',
    "{{$x := 1}}{{if .None}}{{$x = upper 3}}{{end}}{{if eq $x 1}}{{else}}{{len $x}}{{end}}",
  ]) {
    t.notThrows(() => check(text), text);
  }
  t.throws(() => check("{{.Labels.nope}}"), { message: /has no key nope/ });
  t.notThrows(() => check("{{.Labels.nope}}", "sample"));
  t.throws(() => check("{{.Labels.nope}}{{.Nope}}", "sample"), { message: /unknown field \.Nope/ });
});

test("a very long run of white space is processed quickly", (t) => {
  const text = `${" ".repeat(300_000)}x`.repeat(3);
  t.is(new Template(`${text}{{- .Name}}`).fill(DATA), `${text}default`);
});

test("a table's titles stay as they are", (t) => {
  const row = new Template("{{upper .Name}}\t{{truncate (json .Id) 2}}\t{{pad .Id 1 1}}", TITLE_FUNCTIONS);
  t.is(row.fill({ Name: "Name", Id: "Id" }), "Name\tId\t Id ");
});
