// The commands for keys of any type, and for strings.
import type { Keyspace, Value } from '../keyspace.js';
import { OK, Status } from '../replies.js';
import { Hash, Members } from '../types/dictionary.js';
import { List } from '../types/list.js';
import { SortedSet } from '../types/sorted-set.js';
import { type Commands, countOf, integer, matcher, optionsOf, reads, scanReply, writes } from './command.js';

function typeOf(value: Value | undefined): string {
  if (value === undefined) return 'none';
  if (typeof value === 'string') return 'string';
  if (value instanceof Hash) return 'hash';
  if (value instanceof Members) return 'set';
  if (value instanceof SortedSet) return 'zset';
  return value instanceof List ? 'list' : 'stream';
}

function remove(db: Keyspace, key: string): boolean {
  const exists = db.has(key);
  if (exists) db.delete(key);
  return exists;
}

const DEL = writes(-2, (db, key, others) => countOf([key, ...others], (each) => remove(db, each)));

export const keyCommands: Commands = {
  DEL,
  UNLINK: DEL,
  EXISTS: reads(-2, (db, key, others) => Number(db.has(key)) + countOf(others, (each) => db.has(each))),
  TYPE: reads(2, (db, key) => new Status(typeOf(db.get(key)))),
  KEYS: reads(2, (db, glob) => db.keys().filter(matcher(glob))),
  SCAN: reads(-2, (db, cursor, args) => scanReply(db, [cursor, ...args])),
  RENAME: writes(3, (db, key, [target]) => {
    const value = db.get(key);
    if (value === undefined) throw new Error('ERR no such key');
    const expiry = db.expiry(key);
    db.delete(key);
    db.set(target!, value, expiry);
    return OK;
  }),

  PTTL: reads(2, (db, key) => {
    const expiry = db.expiry(key);
    if (expiry !== undefined) return expiry - db.now;
    return db.has(key) ? -1 : -2;
  }),
  PERSIST: writes(2, (db, key) => {
    if (db.expiry(key) === undefined) return 0;
    db.setExpiry(key, undefined);
    return 1;
  }),
  PEXPIRE: writes(-3, (db, key, [ms, ...words]) => {
    const { NX, GT } = optionsOf(words, { NX: 0, GT: 0 });
    const at = db.now + integer(ms);
    const old = db.expiry(key);
    if (!db.has(key) || (NX && old !== undefined) || (GT && (old === undefined || at <= old))) return 0;
    db.setExpiry(key, at);
    return 1;
  }),

  GET: reads(2, (db, key) => db.string(key) ?? null),
  MGET: reads(-2, (db, key, others) =>
    [key, ...others].map((each) => db.get(each)).map((value) => (typeof value === 'string' ? value : null)),
  ),
  STRLEN: reads(2, (db, key) => db.string(key)?.length ?? 0),
  SET: writes(-3, (db, key, [value, ...words]) => {
    const { NX, XX, PX, GET } = optionsOf(words, { NX: 0, XX: 0, PX: 1, GET: 0 });
    const ms = PX && integer(PX[0]);
    if (ms !== undefined && ms <= 0) throw new Error("ERR invalid expire time in 'set' command");
    const old = GET && (db.string(key) ?? null);
    if (db.has(key) ? NX : XX) return old ?? null;
    db.set(key, value!, ms && db.now + ms);
    return old === undefined ? OK : old;
  }),
};
