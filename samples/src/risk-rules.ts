// Scans the added lines of a file for risky patterns. Code rules ignore strings and comments, so that a comment about
// eval is not reported.
import type { Node } from '@babel/types';
import { z } from 'zod';
import type { AddedLine } from './patch.js';
import { testFile } from './source-files.js';

export const findingSchema = z.object({
  file: z.string(),
  /** Findings about the whole file use line 1. */
  line: z.int().min(1),
  rule: z.string(),
  severity: z.enum(['error', 'warning', 'info']),
  message: z.string(),
});

export type Finding = z.infer<typeof findingSchema>;

interface Rule extends Pick<Finding, 'rule' | 'severity' | 'message'> {
  /** `code` omits strings and comments, `text` omits comments, and `raw` is the whole line in any kind of file. */
  readonly scope: 'code' | 'text' | 'raw';
  readonly pattern: RegExp;
  /** The rule applies only to files that match this. */
  readonly when?: RegExp;
}

const rules: readonly Rule[] = [
  {
    rule: 'no-eval',
    severity: 'error',
    scope: 'code',
    pattern: /(?<![\w$.])eval\s*\(|\bnew\s+Function\s*\(|\b(?:globalThis|window)\.eval\s*\(/,
    message: 'Evaluates a string as code: anyone who controls the string controls the process.',
  },
  {
    rule: 'shell-command',
    severity: 'error',
    scope: 'code',
    pattern:
      /(?<![\w$.])exec(?:Sync)?\s*\(|\b(?:child_process|childProcess|cp)\.exec(?:Sync)?\s*\(|\bshell\s*:\s*true\b/,
    when: /child_process/,
    message: 'Starts a shell; an argument with a metacharacter becomes a command. Use execFile with a list.',
  },
  {
    rule: 'tls-verification-disabled',
    severity: 'error',
    scope: 'text',
    pattern: /\brejectUnauthorized['"]?\s*:\s*false\b|\bstrictSSL['"]?\s*:\s*false\b/,
    message: 'Accepts any certificate, so an attacker on the network can read and modify the traffic.',
  },
  {
    rule: 'tls-verification-disabled',
    severity: 'error',
    scope: 'raw',
    pattern: /NODE_TLS_REJECT_UNAUTHORIZED['"\]]*\s*[:=]\s*['"]?0/,
    message: 'Disables certificate verification for the whole process.',
  },
  {
    rule: 'debugger-left',
    severity: 'error',
    scope: 'code',
    pattern: /(?<![\w$.])debugger\s*(?:;|$)/,
    message: 'A debugger statement was left behind.',
  },
  {
    rule: 'focused-test',
    severity: 'error',
    scope: 'code',
    pattern: /(?<![\w$.])(?:describe|it|test|suite)\.only\s*[(.]|(?<![\w$.])f(?:describe|it)\s*\(/,
    message: 'Only this test would run, and the others would be skipped without a warning.',
  },
  {
    rule: 'skipped-test',
    severity: 'info',
    scope: 'code',
    pattern: /(?<![\w$.])(?:describe|it|test|suite)\.skip\s*[(.]|(?<![\w$.])x(?:describe|it|test)\s*\(/,
    message: 'This test no longer runs.',
  },
  {
    rule: 'unsafe-html',
    severity: 'warning',
    scope: 'code',
    pattern: /\.(?:inner|outer)HTML\s*\+?=(?!=)|\bdangerouslySetInnerHTML\b|\bdocument\.write(?:ln)?\s*\(/,
    message: 'Inserts a string as HTML; untrusted input could inject a script.',
  },
  {
    rule: 'weak-hash',
    severity: 'warning',
    scope: 'text',
    pattern: /\bcreateHash\s*\(\s*['"`](?:md5|sha1)['"`]/i,
    message: 'MD5 and SHA-1 are not collision-resistant; use sha256 if security depends on it.',
  },
  {
    rule: 'hard-coded-credential',
    severity: 'error',
    scope: 'raw',
    pattern:
      /\bAKIA[0-9A-Z]{16}\b|\bgh[pousr]_[A-Za-z0-9]{36}|\bxox[abprs]-[A-Za-z0-9-]{10}|-----BEGIN (?:[A-Z]+ )*PRIVATE KEY-----/,
    message:
      'Looks like a real key. Anyone who can read the repository has it: revoke it and read it from the environment.',
  },
  {
    rule: 'conflict-marker',
    severity: 'error',
    scope: 'raw',
    pattern: /^(?:<{7}|>{7})(?:\s|$)/,
    message: 'Leftover conflict marker.',
  },
  { rule: 'whitespace', severity: 'info', scope: 'raw', pattern: /[ \t]\r?$/, message: 'Trailing whitespace.' },
];

const assigned =
  /\b([\w$-]{0,40}(?:password|passwd|secret|api_?-?key|access_?-?token|auth_?-?token|private_?-?key)[\w$-]{0,40})["']?(?:\s*:\s*string)?\s*[:=]\s*(["'`])((?:(?!\2).){6,})\2/i;
const placeholder = /\s|^<.*>$|\$\{|\{\{|^(?:x+|\*+|\.+)$|change.?me|placeholder|^your|^process\.env|^env:|^redacted$/i;
const inUrl = /\b[a-z][a-z0-9+.-]{0,20}:\/\/[^\s:/@"'`<>]{1,100}:([^\s/@"'`]{3,200})@([^\s/:"'`]{1,200})/i;
const literal = /^(?:StringLiteral|DirectiveLiteral|TemplateElement|RegExpLiteral|JSXText)$/;

/**
 * Returns the findings in a file's added lines. `source` is the file's new content and `nodes` its syntax tree; without
 * a tree, only the language-independent rules apply. Messages never contain credentials.
 */
export function riskFindings(
  file: string,
  source: string,
  nodes: readonly Node[] | null,
  added: readonly AddedLine[],
): Finding[] {
  const comments = nodes?.filter(({ type }) => type.startsWith('Comment'));
  const views = {
    code: comments && linesWithout(source, [...comments, ...nodes!.filter(({ type }) => literal.test(type))]),
    text: comments && linesWithout(source, comments),
  };
  const applying = rules.filter((rule) => rule.when?.test(source) ?? true);
  return added.flatMap(({ line, text }) => {
    const found = applying
      .filter((rule) => rule.pattern.test(rule.scope === 'raw' ? text : (views[rule.scope]?.[line - 1] ?? '')))
      .map(({ rule, severity, message }) => ({ file, line, rule, severity, message }));
    return [...found, ...credentialFindings(file, line, views.text?.[line - 1] ?? text)];
  });
}

/** For code inside another file, to whose lines the language-independent rules are applied separately. */
export function codeFindings(
  file: string,
  code: string,
  nodes: readonly Node[],
  added: readonly AddedLine[],
): Finding[] {
  const ofCode = new Set(rules.filter(({ scope }) => scope !== 'raw').map(({ message }) => message));
  return riskFindings(file, code, nodes, added).filter(({ message }) => ofCode.has(message));
}

function linesWithout(source: string, nodes: readonly Node[]): string[] {
  const chars = source.split('');
  for (const { start, end } of nodes) for (let at = start!; at < end!; at++) if (chars[at] !== '\n') chars[at] = ' ';
  return chars.join('').split('\n');
}

function credentialFindings(file: string, line: number, text: string): Finding[] {
  const named = assigned.exec(text.slice(0, 2_000));
  if (named !== null && !placeholder.test(named[3]!)) {
    return [credential(file, line, `The value of "${named[1]}" is in the code.`)];
  }
  const url = inUrl.exec(text.slice(0, 2_000));
  const local = url !== null && /^(?:localhost|127\.|\[?::1|example\.)/.test(url[2]!);
  if (url === null || local || placeholder.test(url[1]!)) return [];
  return [credential(file, line, 'A URL contains a user name and password.')];
}

function credential(file: string, line: number, what: string): Finding {
  const message = `${what} Anyone who can read the repository has it; read it from the environment instead.`;
  // Tests often contain fake passwords, so warn instead of rejecting the change.
  const severity = testFile.test(file) ? 'warning' : 'error';
  return { file, line, rule: 'hard-coded-credential', severity, message };
}
