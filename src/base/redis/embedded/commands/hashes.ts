// The commands for hashes.
import { Hash } from '../types/dictionary.js';
import {
  arityError,
  type Commands,
  countOf,
  integer,
  natural,
  optionsOf,
  reads,
  scanReply,
  writes,
} from './command.js';

function withValues(hash: Hash, fields: readonly string[]): string[] {
  const items: string[] = [];
  for (const field of fields) items.push(field, hash.get(field)!);
  return items;
}

export const hashCommands: Commands = {
  HGET: reads(3, (db, key, [field]) => db.read(key, Hash).get(field!) ?? null),
  HMGET: reads(-3, (db, key, fields) => {
    const hash = db.read(key, Hash);
    return fields.map((field) => hash.get(field) ?? null);
  }),
  HGETALL: reads(2, (db, key) => {
    const hash = db.read(key, Hash);
    return withValues(hash, hash.names());
  }),
  HKEYS: reads(2, (db, key) => db.read(key, Hash).names()),
  HVALS: reads(2, (db, key) => Array.from(db.read(key, Hash).entries(), ([, value]) => value)),
  HLEN: reads(2, (db, key) => db.read(key, Hash).size),
  HEXISTS: reads(3, (db, key, [field]) => Number(db.read(key, Hash).has(field!))),
  HSCAN: reads(-3, (db, key, args) => {
    const hash = db.read(key, Hash);
    return scanReply(hash, args, (field) => withValues(hash, [field]));
  }),
  HRANDFIELD: reads(-2, (db, key, [count, ...words]) => {
    const { WITHVALUES } = optionsOf(words, { WITHVALUES: 0 });
    const hash = db.read(key, Hash);
    const fields = hash.sample(natural(count ?? '1'), db.random);
    if (count === undefined) return fields[0] ?? null;
    return WITHVALUES ? withValues(hash, fields) : fields;
  }),

  HSET: writes(-4, (db, key, pairs) => {
    if (pairs.length % 2 !== 0) throw arityError('hset');
    return db.change(key, Hash, (hash) => {
      const before = hash.size;
      for (let i = 0; i < pairs.length; i += 2) hash.set(pairs[i]!, pairs[i + 1]!);
      return hash.size - before;
    });
  }),
  HSETNX: writes(4, (db, key, [field, value]) =>
    db.change(key, Hash, (hash) => Number(!hash.has(field!) && hash.set(field!, value!))),
  ),
  HDEL: writes(-3, (db, key, fields) => db.change(key, Hash, (hash) => countOf(fields, (field) => hash.delete(field)))),
  HINCRBY: writes(4, (db, key, [field, increment]) =>
    db.change(key, Hash, (hash) => {
      const old = hash.get(field!) ?? '0';
      const sum = integer(increment) + integer(old);
      hash.set(field!, String(Number.isSafeInteger(sum) ? sum : BigInt(old) + BigInt(increment!)));
      return sum;
    }),
  ),
};
