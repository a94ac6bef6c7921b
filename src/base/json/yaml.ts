// Parses YAML 1.2 (core schema) with merge keys into JSON values. A value that other YAML parsers read differently
// produces an error or a warning, with line and column.
import {
  CORE_SCHEMA,
  constructFromEvents,
  EVENT_ID,
  type Event,
  getScalarValue,
  mergeTag,
  parseEvents,
  SCALAR_STYLE,
  type ScalarEvent,
  YAMLException,
} from 'js-yaml';
import { clip } from '../clip.js';
import { MAX_FILE_BYTES } from '../files/read-file.js';
import { changedNumber, changesNumber, lineAndColumn } from './parse.js';

const SCHEMA = CORE_SCHEMA.withTags(mergeTag);
/** A task's parameters may be nested 64 levels deep, and the file around them has a few more. */
const MAX_LEVELS = 72;
const MAX_ALIASES = 1_000_000;
const MAX_NOTES = 5;
const DECIMAL = /^[-+]?(\.\d+|\d+(\.\d*)?)(e[-+]?\d+)?$/i;
const NO_NUMBER = /^([-+]?\.inf|\.nan)$/i;
/** Booleans in YAML 1.1, as Ansible and PyYAML read them. Both read 'y' and 'n' as text. */
const YAML_1_1_BOOLEAN = /^(yes|no|on|off)$/i;
/**
 * Characters that look like a space, but are ordinary text to YAML. They arrive with lines that were copied from web
 * pages.
 */
const SPECIAL_SPACE = /[\u00a0\u2000-\u200b\u202f\u205f\u3000]/;
/**
 * Such a character where syntax was probably intended: as indentation, after a colon or dash, or at the end of a value.
 */
const SPECIAL_SEPARATOR = new RegExp(`(?<=^-?|:)${SPECIAL_SPACE.source}|${SPECIAL_SPACE.source}(?=#|$)`);

export interface Yaml {
  readonly value: unknown;
  /** Warnings about values that may have been meant differently. */
  readonly notes: readonly string[];
}
export type ReadYaml = Yaml | { readonly problem: string };

export function readYaml(text: string): ReadYaml {
  try {
    const events = parseEvents(text, { maxDepth: MAX_LEVELS });
    const notes = check(text, events);
    const documents = constructFromEvents(events, { source: text, schema: SCHEMA, maxAliases: MAX_ALIASES });
    return { value: documents[0] ?? null, notes };
  } catch (error) {
    if (!(error instanceof YAMLException)) throw error;
    const { mark } = error;
    const reason = clip(error.reason, 500);
    if (mark === undefined) return { problem: reason };
    const hint = reason.includes('U+') ? '' : specialSpaceHint(text, mark.line);
    return { problem: `${lineAndColumn(text, mark.position)}: ${reason}${hint}` };
  }
}

/** The parser often fails only on the line after a special space. `line` is zero-based. */
function specialSpaceHint(text: string, line: number): string {
  const lines = text.split('\n', line + 1);
  for (const at of [line, line - 1]) {
    const [found] = SPECIAL_SPACE.exec(lines[at] ?? '') ?? [];
    if (found !== undefined) return `; line ${at + 1} has ${describeSpace(found)}`;
  }
  return '';
}

function describeSpace(character: string): string {
  const code = character.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0');
  return `a no-break or other special space (U+${code}), which YAML reads as text; replace it with an ordinary space`;
}

/** A mapping or sequence that is being read. */
interface Collection {
  readonly isMapping: boolean;
  /** In a mapping: whether the next value is a name. */
  atName: boolean;
  readonly anchor: string | undefined;
  /** In bytes, with aliases expanded. */
  size: number;
}

/** Checks scalars and aliases. Returns warnings, and throws a YAMLException at the first error. */
function check(text: string, events: readonly Event[]): string[] {
  const notes: string[] = [];
  const sizes = new Map<string, number>();
  const inside: Collection[] = [];
  let documents = 0;
  const anchorOf = ({ anchorStart: start, anchorEnd: end }: { anchorStart: number; anchorEnd: number }) =>
    end > start && start >= 0 ? text.slice(start, end) : undefined;
  const addToParent = (size: number, at: number): void => {
    const around = inside.at(-1);
    if (around === undefined) return;
    around.size += size;
    if (around.size > MAX_FILE_BYTES)
      YAMLException.throwAt(text, at, 'with its aliases (*name) expanded, the file is too large; use fewer of them');
    around.atName = around.isMapping && !around.atName;
  };
  for (const event of events) {
    if (event.type === EVENT_ID.DOCUMENT) {
      if (++documents === 1) continue;
      const next = events[events.indexOf(event) + 1];
      YAMLException.throwAt(
        text,
        startOf(next) ?? text.length,
        'a second document (---) begins here; move it to a separate file',
      );
    } else if (event.type === EVENT_ID.SEQUENCE || event.type === EVENT_ID.MAPPING) {
      const isMapping = event.type === EVENT_ID.MAPPING;
      inside.push({ isMapping, atName: isMapping, anchor: anchorOf(event), size: 0 });
    } else if (event.type === EVENT_ID.POP) {
      const { anchor, size = 0 } = inside.pop() ?? {};
      if (anchor !== undefined) sizes.set(anchor, size);
      addToParent(size + 8, 0);
    } else if (event.type === EVENT_ID.ALIAS) {
      const anchor = anchorOf(event) ?? '';
      if (inside.some((around) => around.anchor === anchor))
        YAMLException.throwAt(
          text,
          event.anchorStart,
          `*${anchor} is inside of &${anchor}, so it would contain itself; remove it`,
        );
      addToParent(sizes.get(anchor) ?? 8, event.anchorStart);
    } else {
      const size = event.valueEnd - event.valueStart + 8;
      const anchor = anchorOf(event);
      if (anchor !== undefined) sizes.set(anchor, size);
      if (event.style === SCALAR_STYLE.PLAIN && event.tagEnd <= event.tagStart && size < 300)
        checkPlain(text, event, inside.at(-1)?.atName === true, notes);
      addToParent(size, event.valueStart);
    }
  }
  return notes;
}

function checkPlain(text: string, scalar: ScalarEvent, isName: boolean, notes: string[]): void {
  const written = getScalarValue(text, scalar);
  const refuse = (why: string): never => YAMLException.throwAt(text, scalar.valueStart, why);
  const separator = SPECIAL_SEPARATOR.exec(text.slice(scalar.valueStart, scalar.valueEnd));
  if (separator !== null) {
    const at = scalar.valueStart + separator.index;
    const why = `this is ${describeSpace(separator[0])}, or put the text in quotes`;
    // In a value it may be intended, as in French prose.
    if (isName) YAMLException.throwAt(text, at, why);
    if (notes.length < MAX_NOTES) notes.push(`${lineAndColumn(text, at)}: ${why}`);
  }
  if (isName) {
    // Keys are read as strings, so that 1.10 does not become 1.1. The merge key is the only exception.
    if (written !== '<<' && !written.includes("'")) scalar.style = SCALAR_STYLE.SINGLE_QUOTED;
  } else if (YAML_1_1_BOOLEAN.test(written)) {
    if (notes.length === MAX_NOTES) return;
    const meant = /^(yes|on)$/i.test(written);
    notes.push(
      `${lineAndColumn(text, scalar.valueStart)}: ${written} is read as the text "${written}"; write ${meant} for a boolean, or put the text in quotes`,
    );
  } else if (NO_NUMBER.test(written)) refuse(`${written} is not a number in JSON; write it in quotes, or leave it out`);
  else if (/^[-+]?0[xob][\da-f]+$/i.test(written) && Number(written.replace(/^[-+]/, '')) > Number.MAX_SAFE_INTEGER)
    refuse(changedNumber(written));
  else if (DECIMAL.test(written)) {
    const plain = written.replace(/^\+/, '');
    // A leading zero, as in 010, is octal to some parsers. 08 is the number 8 to all of them.
    if (/^-?0\d./.test(plain)) {
      const octal = /^0+([1-7][0-7]*)$/.exec(plain)?.[1];
      const other = octal === undefined ? '' : `, or an octal number as 0o${octal}`;
      refuse(`${written} would become ${Number(written)}; write it in quotes${other}`);
    }
    if (changesNumber(plain)) refuse(changedNumber(written));
  }
}

function startOf(event: Event | undefined): number | undefined {
  if (event === undefined || event.type === EVENT_ID.DOCUMENT || event.type === EVENT_ID.POP) return undefined;
  if (event.type === EVENT_ID.ALIAS) return event.anchorStart;
  if (event.type !== EVENT_ID.SCALAR) return event.start;
  // An empty value has no position.
  if (event.valueStart < 0) return undefined;
  const isQuoted = event.style === SCALAR_STYLE.SINGLE_QUOTED || event.style === SCALAR_STYLE.DOUBLE_QUOTED;
  return event.valueStart - (isQuoted ? 1 : 0);
}

/**
 * The position of the value at `path`. Falls back to its key if it is empty, and to its nearest ancestor if it is
 * missing.
 */
export function findPath(text: string, path: readonly string[]): number | undefined {
  const events = parseEvents(text, { maxDepth: MAX_LEVELS });
  const after = (at: number): number => {
    let levels = 0;
    do {
      const { type } = events[at++]!;
      if (type === EVENT_ID.SEQUENCE || type === EVENT_ID.MAPPING) levels++;
      else if (type === EVENT_ID.POP) levels--;
    } while (levels > 0);
    return at;
  };
  let at = 1;
  let position = startOf(events[at]);
  for (const part of path) {
    const event = events[at];
    if (event?.type !== EVENT_ID.SEQUENCE && event?.type !== EVENT_ID.MAPPING) break;
    let item = at + 1;
    let name: Event | undefined;
    if (event.type === EVENT_ID.SEQUENCE) {
      for (let left = Number(part); left > 0 && events[item]?.type !== EVENT_ID.POP; left--) item = after(item);
    } else
      while (events[item]?.type !== EVENT_ID.POP) {
        name = events[item]!;
        item = after(item);
        if (name.type === EVENT_ID.SCALAR && getScalarValue(text, name) === part) break;
        item = after(item);
      }
    if (events[item]?.type === EVENT_ID.POP) break;
    at = item;
    position = startOf(events[at]) ?? startOf(name) ?? position;
  }
  return position;
}
