// The commands for streams. Approximate trimming (~) is exact here, which Redis may be too.
import type { Keyspace } from '../keyspace.js';
import type { Reply } from '../replies.js';
import { Stream, type StreamEntry } from '../types/list.js';
import { arityError, type Commands, natural, optionsOf, reads, syntaxError, writes } from './command.js';

/** The number of ids in one ms. */
const SEQUENCES = 1n << 64n;

const idText = (id: bigint): string => `${id / SEQUENCES}-${id % SEQUENCES}`;
const entryReply = ({ id, fields }: StreamEntry): Reply => [idText(id), fields];

function parseId(word: string | undefined, defaultSequence = 0n): bigint {
  const [, ms, sequence] = /^(\d+)(?:-(\d+))?$/.exec(word ?? '') ?? [];
  if (ms === undefined) throw new Error('ERR Invalid stream ID specified as stream command argument');
  return BigInt(ms) * SEQUENCES + BigInt(sequence ?? defaultSequence);
}

/** The number of entries that precede a minimum, or that do not exceed a maximum. */
function boundary(stream: Stream, bound: string, side: 'min' | 'max'): number {
  if (bound === '-') return 0;
  if (bound === '+') return stream.size;
  const isExclusive = bound.startsWith('(');
  const id = parseId(isExclusive ? bound.slice(1) : bound, side === 'min' ? 0n : SEQUENCES - 1n);
  return stream.countBefore(isExclusive === (side === 'min') ? id + 1n : id);
}

function range(db: Keyspace, key: string, min: string, max: string, words: string[], isReversed = false): Reply[] {
  const { COUNT } = optionsOf(words, { COUNT: 1 });
  const stream = db.read(key, Stream);
  const start = boundary(stream, min, 'min');
  const end = boundary(stream, max, 'max');
  const count = Math.max(0, Math.min(end - start, COUNT ? natural(COUNT[0]) : stream.size));
  const entries = isReversed ? stream.slice(end - count, end).reverse() : stream.slice(start, start + count);
  return entries.map(entryReply);
}

/** Removes MAXLEN or MINID and its values from the start of `words`. `trim` returns the number of removed entries. */
function takeTrimming(words: string[]): ((stream: Stream) => number) | undefined {
  const strategy = words[0]!.toUpperCase();
  if (strategy !== 'MAXLEN' && strategy !== 'MINID') return undefined;
  const threshold = words.splice(0, words[1] === '~' ? 3 : 2).at(-1);
  const limit = words[0]?.toUpperCase() === 'LIMIT' ? natural(words.splice(0, 2)[1]) : 0;
  return (stream) => {
    const excess = strategy === 'MAXLEN' ? stream.size - natural(threshold) : stream.countBefore(parseId(threshold));
    const count = Math.max(0, Math.min(excess, limit || excess));
    stream.keep(count);
    return count;
  };
}

function newId(given: string, { lastId }: Stream, now: number): bigint {
  if (!given.endsWith('*')) return parseId(given);
  const first = given === '*' ? BigInt(now) * SEQUENCES : parseId(given.slice(0, -2));
  const follows = given === '*' ? first <= lastId : first / SEQUENCES === lastId / SEQUENCES;
  return follows ? lastId + 1n : first;
}

export const streamCommands: Commands = {
  XLEN: reads(2, (db, key) => db.read(key, Stream).size),
  XRANGE: reads(-4, (db, key, [min, max, ...words]) => range(db, key, min!, max!, words)),
  XREVRANGE: reads(-4, (db, key, [max, min, ...words]) => range(db, key, min!, max!, words, true)),
  /** Reads one stream. BLOCK is left to the connection. */
  XREAD: reads(-4, (db, first, others) => {
    const words = [first, ...others];
    const [keyword, key, after] = words.splice(-3) as [string, string, string];
    if (keyword.toUpperCase() !== 'STREAMS') throw syntaxError(keyword);
    const { COUNT } = optionsOf(words, { COUNT: 1, BLOCK: 1 });
    const entries = range(db, key, `(${after}`, '+', COUNT ? ['COUNT', ...COUNT] : []);
    return entries.length === 0 ? null : [[key, entries]];
  }),

  XADD: writes(-5, (db, key, words) => {
    const trim = takeTrimming(words);
    const [given, ...fields] = words;
    if (fields.length === 0 || fields.length % 2 !== 0) throw arityError('xadd');
    return db.change(key, Stream, (stream) => {
      const id = newId(given!, stream, db.now);
      if (id <= stream.lastId)
        throw new Error('ERR The ID specified in XADD is equal or smaller than the target stream top item');
      stream.lastId = id;
      stream.push({ id, fields });
      trim?.(stream);
      return idText(id);
    });
  }),
  XTRIM: writes(-4, (db, key, words) => {
    const trim = takeTrimming(words);
    if (trim === undefined || words.length > 0) throw syntaxError(words[0]);
    return db.has(key) ? db.change(key, Stream, trim) : 0;
  }),
};
