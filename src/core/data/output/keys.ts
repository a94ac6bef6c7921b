// Redis keys of chunks and log lines. They are named like `once` and the channel of an instance.
// Records are in sorted sets, because the Redis users of agents and clients lack the stream commands.
import { defineHash, number, text, time } from '../../../base/redis/fields.js';
import { key } from '../../../base/redis/keys.js';

export const outputKeys = {
  outputRecords: key(
    (channel: string, task: string) => `once:#records:${channel}:${task}`,
    'zset per task, for chunks and for logs; record -> position of its last item; chunks until MUSTER_STREAM_RETENTION_MS after the end, logs and answers with the task',
  ),
  outputState: key(
    (channel: string, task: string) => `once:#output:${channel}:${task}`,
    'hash per task, for chunks and for logs; its last batch, its size, and the segments that are not discarded; with the task',
  ),
  outputIndex: key(
    (channel: string, root: string) => `once:#tree:${channel}:${root}`,
    'zset per root, for chunks and for logs; "<position> <task id>" -> position of each record in the tree; with the records',
  ),
  outputPosition: key('once:#position', 'string; the latest position given to a chunk or log line'),
  outputDue: key('once:#due', 'zset; "<chunks or logs> <task id>" -> ms when a manager checks whether to delete them'),
  outputUnmerged: key(
    'once:#unmerged',
    'zset; task id -> ms when one of its steps ended with chunks; until a manager has merged them',
  ),
  outputChannel: key(
    'instance:#output',
    'channel; "<chunks or logs>:<id>" of the tasks and roots that have new records, separated by spaces',
  ),
};

/** The output of one task in one channel. It also has the fields s<segment> (its bytes) and n<segment> (its note). */
export const OUTPUT = defineHash('OUTPUT', {
  born: time('t0', 'submission time of the task, which tells it from a deleted task with the same id'),
  root: text('r', 'root of the task'),
  token: number('k', 'token of the attempt that wrote last'),
  batch: number('b', 'number of its last batch'),
  live: number('l', 'bytes of the chunks that are not discarded, or number of log lines that are kept'),
  total: number('t', 'bytes of all chunks, or number of all log lines'),
  expired: number('x', 'last position among the chunks that have expired or were lost'),
  merged: number('m', 'last position among the chunks that a manager has merged or left as they are'),
  answered: number('a', "1 if the chunks have a model's answer"),
  tree_expired: number('tx', 'for a root: the same for its whole tree'),
});
