// The fingerprint of a failure: its reason, its error code, its message without the parts that vary between tasks,
// the codes, names and quoted reasons in that message, what a failed command has reported, and the top stack frames.
// This file builds the string, and letter.ts hashes it.
import { OUTPUT_HEADING } from '../../../../base/errors/command-output.js';
import type { ErrorRecord } from '../../../../base/errors/record.js';

/** Number of significant characters of the message. */
const WORDS = 300;
/** Number of significant stack frames. Outer frames identify the caller, not the failure. */
const FRAMES = 3;

/** Names of standards with digits in them, which are kept. */
const NAMES = /^(utf|http|ipv|sha|md|oauth|base|es|rs|hs|x|s|h)\d+$/i;

/** What JavaScript writes before the name of an awaited function. */
const AWAITED = /^(?!new )[a-z]+ (?=[A-Za-z_$<])/;

const URL_PATTERN = /\b[a-z][a-z0-9+.-]*:\/\/[^\s'"`<>)\]]+/gi;

/** Colours, and advice that varies for one failure. */
const IGNORED: readonly (readonly [RegExp, string])[] = [
  [/\u001b\[[0-9;]*m/g, ''],
  // Format 1 reports PAYLOAD_TOO_LARGE without this sentence, and its dead letters belong in the same group.
  [/ Inputs and results can be larger if MUSTER_BLOBS names a blob store\./, ''],
  // A refusal is the same failure before and after its task has begun. See attempt/begun-work.ts.
  // Stored fingerprints contain the replacement, which earlier versions wrote.
  [
    /( is not valid: .*?) (?:Nothing was done\.|Any finished steps stand, .*)/s,
    '$1 Nothing was done with it; correct it and send it again.',
  ],
  [/ Any finished steps stand, .*/s, ''],
  [/\.? (?:A replay gets|Retries and replays get) the recorded answer of .*/s, ''],
];

const replaceAll = (text: string, rules: typeof IGNORED): string =>
  rules.reduce((result, [pattern, mark]) => result.replace(pattern, mark), text);
const significant = (message: string): string => replaceAll(message.slice(0, 4000), IGNORED);

/** The order matters: a pattern that can contain others comes first. */
const VARIABLE: typeof IGNORED = [
  [URL_PATTERN, '<url>'],
  [/[\w.+-]+@[\w-]+(\.[\w-]+)+/g, '<email>'],
  [/"[^"\n]*"|`[^`\n]*`|“[^”\n]*”|(?<![A-Za-z0-9])'[^'\n]*'(?![A-Za-z0-9])/g, '<text>'],
  [/\b[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}\b/gi, '<id>'],
  [/\b\d{4}-\d{2}-\d{2}([T ]\d{2}:\d{2}(:\d{2}(\.\d+)?)?(Z|[+-]\d{2}:?\d{2})?)?/g, '<time>'],
  [/\b\d{1,3}(\.\d{1,3}){3}(:\d+)?\b/g, '<address>'],
  [/(?<![\w<])(?:[A-Za-z]:\\|\.{0,2}\/)[^\s'"`<>:,;)\]]+/g, '<path>'],
  [/\b0x[0-9a-f]+\b/gi, '<id>'],
];

/** Replaces the ids, numbers, times, paths and quoted strings in a message with placeholders. */
export function normalizeMessage(message: string): string {
  let words = replaceAll(significant(message), VARIABLE);
  // A word that still has a digit is a number or an id. A long word of hex digits is an id even without a digit.
  words = words.replace(/[A-Za-z0-9_-]*\d[A-Za-z0-9_.-]*|\b[a-f]{12,}\b/g, (word) => {
    const ending = /\.$/.test(word) ? '.' : '';
    const bare = ending === '' ? word : word.slice(0, -1);
    if (NAMES.test(bare)) return word;
    return (/^-?\d+(\.\d+)*(ms|s|m|h|d|b|kb|mb|gb|kib|mib|gib|px)?$/i.test(bare) ? '<n>' : '<id>') + ending;
  });
  return words
    .replace(/(<\w+>)(?:\s*,\s*\1)+/g, '$1')
    .replace(/\s+/g, ' ')
    .trim()
    .slice(0, WORDS);
}

/** What precedes a number that is a code, and not an id or an amount. */
const BEFORE_CODE =
  '(?:HTTP(?:/[\\d.]+)?|status(?:[ _]?code)?|(?:error|exit|return|response|with)[ _]?code|exited(?: with)?|errno|signal|sqlstate)';
/** These also precede other numbers, so they count only before an HTTP error. */
const BEFORE_STATUS = '(?:^|\\b(?:answered|returned|responded|got|failed|error|code)(?: with)?\\W{1,4})';
const AFTER_STATUS =
  '(?:Bad|Unauthorized|Payment|Forbidden|Not|Conflict|Gone|Unprocessable|Too|Internal|Service|Gateway|Client|Server)';
const KIND_OF_NAME =
  '(?:setting|variable|option|secret|property|attribute|reading|field|column|table|relation|constraint|module|named|package|parameter|argument|header|model)';
/** A name has no long number in it. */
const NAME = '((?:[A-Za-z_@./-]|\\d{1,2}(?!\\d)){1,64})';
const QUOTE = '["\'`“”]';

/** The first group of each is a part that normalizeMessage() drops, although each value needs another repair. */
const DISTINCTIONS: readonly RegExp[] = [
  new RegExp(`\\b${BEFORE_CODE}\\W{1,4}(\\d[\\dA-Z]{0,4})(?![\\w-]|\\.\\d)`, 'gi'),
  new RegExp(`${BEFORE_STATUS}([45]\\d\\d)(?![\\w-]|[.,]\\d| ?(?:ms|bytes|rows|items|of|times)\\b)`, 'gi'),
  new RegExp(`\\b([45]\\d\\d):? \\(?${AFTER_STATUS}\\b`, 'g'),
  /\b([A-Z]+\d{0,2}[A-Z]*(?:_[A-Z]+\d{0,2}[A-Z]*)+)\b/g,
  new RegExp(`\\b${KIND_OF_NAME}:? ${QUOTE}${NAME}${QUOTE}`, 'gi'),
  new RegExp(`${QUOTE}${NAME}${QUOTE} (?:is not (?:set|defined|configured)|is required|must be set)`, 'g'),
  // The numbered errors of Oracle, MongoDB and TypeScript.
  /\b((?:ORA|TNS|PLS)-\d{5}|E11\d{3}|TS\d{4,5})\b/g,
  /\b(?:code|type|reason)["']?: ?["']([A-Za-z_.]{1,64})["']/g,
];

/** The status codes, and the names of settings and fields, in a message. */
function distinctionsIn(message: string): string[] {
  const text = significant(message).slice(0, 1000).replace(URL_PATTERN, '<url>');
  const kept = normalizeMessage(message);
  const found = DISTINCTIONS.flatMap((pattern) => Array.from(text.matchAll(pattern), (match) => match[1]!));
  return [...new Set(found)].filter((part) => !(part.includes('_') && kept.includes(part))).sort();
}

const IN_QUOTES = String.raw`(?:\\?"([^"\n]*?)\\?"|'([^'\n]*)'|“([^”\n]*)”)`;
/** A quoted string is usually a name or an input, which varies. In these places it is the reason for the failure. */
const REASONS: readonly RegExp[] = [
  // A field of a JSON body, or of a dictionary in Python.
  new RegExp(
    String.raw`\b(?:errors?|(?:error_?)?(?:message|description|code)s?|msg|reason|detail|status)\\?["']?: ?\[? ?${IN_QUOTES}`,
    'gi',
  ),
  new RegExp(
    String.raw`\b(?:said|says|replied|responded|answered|reported|because|reason)(?: with)?:? ${IN_QUOTES}`,
    'gi',
  ),
  // After these words, a single word may be a name.
  new RegExp(
    String.raw`\b(?:failed|returned|rejected|refused|declined|error|message)(?: with|:) (?=.\S+ [a-z])${IN_QUOTES}`,
    'g',
  ),
];

function reasonsIn(message: string): string[] {
  const text = significant(message).slice(0, 1000);
  const found = REASONS.flatMap((pattern) => Array.from(text.matchAll(pattern), (match) => match.slice(1).join('')));
  const known = distinctionsIn(message);
  return [...new Set(found.filter((reason) => !known.includes(reason)).map(normalizeMessage))].sort();
}

const REPORTS_FAILURE = /error|fail|assert|exception|fatal|panic|denied|not ok|not found|[✖✗✕]/i;

/** The lines of a command's stream that report a failure, or else its last line. The others show progress. */
function reportsIn(stream: string): string[] {
  const lines = stream.split('\n');
  const reports = lines.filter((line) => REPORTS_FAILURE.test(line));
  return (reports.length > 0 ? reports : lines.slice(-1)).flatMap(describe);
}

function describe(message: string): string[] {
  return [normalizeMessage(message), ...distinctionsIn(message), ...reasonsIn(message)];
}

/** The innermost functions of a JavaScript or Python stack, without files and lines. */
export function innermost(stack: string | undefined): readonly string[] {
  if (stack === undefined) return [];
  const python = [...stack.matchAll(/^\s*File "[^"]*", line \d+, in (\S+)/gm)].map((match) => match[1]!);
  // Python writes the innermost function last.
  if (python.length > 0) return python.reverse().slice(0, FRAMES);
  const found: string[] = [];
  for (const line of stack.split('\n')) {
    const frame = /^\s*at (.+)$/.exec(line)?.[1]?.replace(AWAITED, '');
    if (frame === undefined || /\(?node:/.test(frame)) continue;
    const named = /^(.+?) \(.*\)$/.exec(frame)?.[1]?.replace(/ \[as \w+\]$/, '');
    found.push(named === undefined ? '<anonymous>' : named.replace(/^new /, ''));
    if (found.length === FRAMES) break;
  }
  return found;
}

export type Failure = Pick<ErrorRecord, 'code' | 'message' | 'stack'>;

/** Returns the same string for failures of the same kind. */
export function fingerprintText(reason: string, error: Failure): string {
  const [message, ...streams] = error.message.split(OUTPUT_HEADING);
  const reports = new Set(streams.flatMap(reportsIn));
  return [reason, error.code, ...describe(message!), ...reports, ...innermost(error.stack)].join('\n');
}
