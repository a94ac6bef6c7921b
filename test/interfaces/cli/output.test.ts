// How commands print untrusted text.
import { pairs, printable, printableJson, table } from '../../../src/interfaces/cli/output/output.js';

const TERMINAL = { isColorSupported: true };

it('makes control characters visible and inert in the terminal', () => {
  expect(printable('a\u001b[2Jb\u001b[8mc\u001b]0;title\u0007', TERMINAL)).toBe('a␛[2Jb␛[8mc␛]0;title�');
  expect(printable('paid\rnot paid, \u202egnp.exe')).toBe('paid�not paid, �gnp.exe');
  expect(printable('one\r\ntwo\tthree \u001b[32mgreen', TERMINAL)).toBe('one\ntwo\tthree \u001b[32mgreen\u001b[0m');
});

it('writes no escape sequence to a pipe, even one formed by removing another', () => {
  expect(printable('\u001b[1;31mfailed\u001b[0m \u001b[\u001b[31m31m')).toBe('failed ␛[31m');
});

it('escapes control characters in JSON without changing the value', () => {
  const all = String.fromCharCode(...Array.from({ length: 0x2100 }, (_, code) => code));
  const text = printableJson({ [all]: all });
  expect(text).not.toMatch(/[\p{Cc}\u202a-\u202e\u2066-\u2069]/u);
  expect(JSON.parse(text)).toEqual({ [all]: all });
});

it('multi-line text cannot impersonate other rows', () => {
  const rows = [
    ['1', 'ann', 'a\n2  boss  approved'],
    ['2', 'b\no\nb', 'no'],
  ];
  expect(table(['id', 'by', 'content'], rows)).toEqual([
    'id  by     content',
    '1   ann    a\n           2  boss  approved',
    '2   b o b  no',
  ]);
  expect(
    pairs([
      ['topic', 'slow\nstate  completed'],
      ['by', 'ann'],
    ]),
  ).toEqual(['topic  slow\n       state  completed', 'by     ann']);
});
