// Redis keys of graph checkpoints.
import { key } from '../../../base/redis/keys.js';

export const graphKeys = {
  graphs: key('graphs', 'zset; graph thread -> ms when it is deleted, or its task is checked'),
  graph: key(
    (thread: string) => `graph:${thread}`,
    'hash per thread; #graph, #token -> its owner; #kept -> the retention period at its last write. Fields with NUL-separated parts: c<namespace, id> -> checkpoint, u<namespace, id> -> JSON: the names of its values, v<namespace, name> -> value, w<namespace, id, task, number> -> pending write of a node',
  ),
  graphNames: key(
    (thread: string) => `graph-names:${thread}`,
    'zset per thread; the fields of its hash that begin with c or w, in order',
  ),
};
