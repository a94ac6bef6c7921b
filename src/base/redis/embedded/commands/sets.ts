// The commands for sets.
import type { Reply } from '../replies.js';
import { Members } from '../types/dictionary.js';
import { type Commands, countOf, natural, reads, scanReply, syntaxError, writes } from './command.js';

/** Without a count, the reply is a single item instead of a list. */
export function oneOrMany([count, extra]: readonly string[], take: (count: number) => string[]): Reply {
  if (extra !== undefined) throw syntaxError(extra);
  return count === undefined ? (take(1)[0] ?? null) : take(natural(count));
}

export const setCommands: Commands = {
  SISMEMBER: reads(3, (db, key, [member]) => Number(db.read(key, Members).has(member!))),
  SMEMBERS: reads(2, (db, key) => db.read(key, Members).names()),
  SCARD: reads(2, (db, key) => db.read(key, Members).size),
  SSCAN: reads(-3, (db, key, args) => scanReply(db.read(key, Members), args)),
  SRANDMEMBER: reads(-2, (db, key, args) => oneOrMany(args, (count) => db.read(key, Members).sample(count, db.random))),

  SADD: writes(-3, (db, key, members) =>
    db.change(key, Members, (set) => countOf(members, (member) => set.set(member, true))),
  ),
  SREM: writes(-3, (db, key, members) =>
    db.change(key, Members, (set) => countOf(members, (member) => set.delete(member))),
  ),
  SPOP: writes(-2, (db, key, args) =>
    db.change(key, Members, (set) =>
      oneOrMany(args, (count) => set.sample(count, db.random).filter((member) => set.delete(member))),
    ),
  ),
};
