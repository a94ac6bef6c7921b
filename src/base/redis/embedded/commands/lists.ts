// The commands for lists.
import { OK } from '../replies.js';
import { List } from '../types/list.js';
import { type Commands, integer, natural, optionsOf, reads, span, syntaxError, writes } from './command.js';
import { oneOrMany } from './sets.js';

function popFirst(list: List, count: number): string[] {
  const items = list.slice(0, count);
  list.keep(items.length);
  return items;
}

export const listCommands: Commands = {
  LLEN: reads(2, (db, key) => db.read(key, List).size),
  LINDEX: reads(3, (db, key, [word]) => {
    const list = db.read(key, List);
    const index = integer(word);
    return list.at(index < 0 ? list.size + index : index) ?? null;
  }),
  LRANGE: reads(4, (db, key, [first, last]) => {
    const list = db.read(key, List);
    return list.slice(...span(list.size, first, last));
  }),
  LPOS: reads(-3, (db, key, [item, ...words]) => {
    const { RANK: [rank] = ['1'], MAXLEN } = optionsOf(words, { RANK: 1, MAXLEN: 1 });
    if (rank !== '1' && rank !== '-1') throw syntaxError(`RANK ${rank}`);
    const list = db.read(key, List);
    const compared = Math.min(list.size, natural(MAXLEN?.[0] ?? '0') || list.size);
    for (let i = 0; i < compared; i++) {
      const index = rank === '1' ? i : list.size - 1 - i;
      if (list.at(index) === item) return index;
    }
    return null;
  }),

  RPUSH: writes(-3, (db, key, items) =>
    db.change(key, List, (list) => {
      for (const item of items) list.push(item);
      return list.size;
    }),
  ),
  LPOP: writes(-2, (db, key, args) =>
    db.change(key, List, (list) => (list.size === 0 ? null : oneOrMany(args, (count) => popFirst(list, count)))),
  ),
  LTRIM: writes(4, (db, key, [first, last]) =>
    db.change(key, List, (list) => {
      list.keep(...span(list.size, first, last));
      return OK;
    }),
  ),
};
