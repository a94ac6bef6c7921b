// The commands for sorted sets.
import { numberText } from '../replies.js';
import { type Entry, SortedSet } from '../types/sorted-set.js';
import {
  type Command,
  type Commands,
  countOf,
  float,
  integer,
  natural,
  type Options,
  optionsOf,
  reads,
  scanReply,
  span,
  syntaxError,
  writes,
} from './command.js';

const RANGE_OPTIONS = { BYSCORE: 0, BYLEX: 0, REV: 0, LIMIT: 2, WITHSCORES: 0 };
type RangeOptions = Options<keyof typeof RANGE_OPTIONS>;
const ADD_OPTIONS = { NX: 0, XX: 0, GT: 0, LT: 0, CH: 0 };

/** The number of entries that precede a minimum, or that do not exceed a maximum. */
type Boundary = (set: SortedSet, bound: string, side: 'min' | 'max') => number;

const scoreBoundary: Boundary = (set, bound, side) => {
  const isExclusive = bound.startsWith('(');
  const limit = float(isExclusive ? bound.slice(1) : bound);
  const countsEqual = isExclusive === (side === 'min');
  return set.countWhile(({ score }) => score < limit || (countsEqual && score === limit));
};

const lexBoundary: Boundary = (set, bound, side) => {
  if (bound === '-') return 0;
  if (bound === '+') return set.size;
  if (!/^[[(]/.test(bound)) throw new Error('ERR min or max not valid string range item');
  const limit = bound.slice(1);
  const countsEqual = bound.startsWith('(') === (side === 'min');
  return set.countWhile(({ member }) => member < limit || (countsEqual && member === limit));
};

/** The ranks that a range selects, as arguments of slice(). */
function ranksOf(set: SortedSet, from: string, to: string, options: RangeOptions): [start: number, end: number] {
  const { BYSCORE, BYLEX, REV, LIMIT } = options;
  if (!BYSCORE && !BYLEX) {
    if (LIMIT) throw syntaxError('LIMIT');
    const [start, end] = span(set.size, from, to);
    return REV ? [set.size - end, set.size - start] : [start, end];
  }
  const boundary = BYLEX ? lexBoundary : scoreBoundary;
  const start = boundary(set, REV ? to : from, 'min');
  const end = Math.max(start, boundary(set, REV ? from : to, 'max'));
  if (!LIMIT) return [start, end];
  const offset = natural(LIMIT[0]);
  const limit = integer(LIMIT[1]);
  const count = Math.max(0, Math.min(end - start - offset, limit < 0 ? set.size : limit));
  return REV ? [end - offset - count, end - offset] : [start + offset, start + offset + count];
}

function withScores(entries: readonly Entry[]): string[] {
  const items: string[] = [];
  for (const { member, score } of entries) items.push(member, numberText(score));
  return items;
}

const range = (...implied: string[]): Command =>
  reads(-4, (db, key, [from, to, ...words]) => {
    const options = optionsOf(implied.concat(words), RANGE_OPTIONS);
    const set = db.read(key, SortedSet);
    const entries = set.slice(...ranksOf(set, from!, to!, options));
    if (options.REV) entries.reverse();
    return options.WITHSCORES ? withScores(entries) : entries.map(({ member }) => member);
  });

const removeRange = (options: RangeOptions): Command =>
  writes(4, (db, key, [from, to]) =>
    db.change(key, SortedSet, (set) =>
      countOf(set.slice(...ranksOf(set, from!, to!, options)), ({ member }) => set.delete(member)),
    ),
  );

function scoreOf(set: SortedSet, member: string): string | null {
  const score = set.scores.get(member);
  return score === undefined ? null : numberText(score);
}

const ZADD = writes(-4, (db, key, args) => {
  const firstScore = args.findIndex((word) => word.length !== 2 || !Object.hasOwn(ADD_OPTIONS, word.toUpperCase()));
  if (firstScore < 0 || (args.length - firstScore) % 2 !== 0) throw syntaxError(args[0]);
  const { NX, XX, GT, LT, CH } = optionsOf(args.slice(0, firstScore), ADD_OPTIONS);
  if ((NX && (XX || GT || LT)) || (GT && LT)) throw syntaxError(args[1]);
  // Parsed first, because an invalid score must change nothing.
  const entries: Entry[] = [];
  for (let i = firstScore; i < args.length; i += 2) entries.push({ member: args[i + 1]!, score: float(args[i]!) });
  return db.change(key, SortedSet, (set) =>
    countOf(entries, ({ member, score }) => {
      const old = set.scores.get(member);
      const isRefused = old === undefined ? XX : NX || score === old || (score < old ? GT : LT);
      if (isRefused) return false;
      set.set(member, score);
      return old === undefined || CH !== undefined;
    }),
  );
});

export const sortedSetCommands: Commands = {
  ZCARD: reads(2, (db, key) => db.read(key, SortedSet).size),
  ZSCORE: reads(3, (db, key, [member]) => scoreOf(db.read(key, SortedSet), member!)),
  ZMSCORE: reads(-3, (db, key, members) => members.map((member) => scoreOf(db.read(key, SortedSet), member))),
  ZRANK: reads(3, (db, key, [member]) => db.read(key, SortedSet).rank(member!) ?? null),
  ZCOUNT: reads(4, (db, key, [min, max]) => {
    const [start, end] = ranksOf(db.read(key, SortedSet), min!, max!, { BYSCORE: [] });
    return end - start;
  }),
  ZSCAN: reads(-3, (db, key, args) => {
    const set = db.read(key, SortedSet);
    return scanReply(set.scores, args, (member) => [member, scoreOf(set, member)!]);
  }),
  ZRANGE: range(),
  ZREVRANGE: range('REV'),
  ZRANGEBYSCORE: range('BYSCORE'),
  ZREVRANGEBYSCORE: range('BYSCORE', 'REV'),
  ZRANGEBYLEX: range('BYLEX'),

  ZADD,
  ZREM: writes(-3, (db, key, members) =>
    db.change(key, SortedSet, (set) => countOf(members, (member) => set.delete(member))),
  ),
  ZREMRANGEBYRANK: removeRange({}),
  ZREMRANGEBYSCORE: removeRange({ BYSCORE: [] }),
  ZPOPMIN: writes(-2, (db, key, [count = '1', extra]) => {
    if (extra !== undefined) throw syntaxError(extra);
    return db.change(key, SortedSet, (set) =>
      withScores(set.slice(0, natural(count)).filter(({ member }) => set.delete(member))),
    );
  }),
};
