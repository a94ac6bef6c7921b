// Redis keys of conversations. They are named within the families of threads, which the Redis users made by earlier
// versions may use. No thread or participant has `#` in its name.
import { key } from '../../../base/redis/keys.js';

export const conversationKeys = {
  conversation: key(
    (id: string) => `thread-log:#conversation:${id}`,
    'hash per conversation; about -> JSON of its names; lists, turns, revision, started, updated, retention; for each turn, #<task> -> its number, and a<number>, s<number>, r<number>, o<number> -> its time, state, request and outcome; deleted when it expires',
  ),
  currentTurns: key(
    (id: string) => `thread-log:#current-turns:${id}`,
    'zset per conversation; the numbers of the turns that are not replaced',
  ),
  openTurns: key(
    (id: string) => `thread-log:#open-turns:${id}`,
    'zset per conversation; the numbers of its open turns',
  ),
  conversations: key(
    (list: string) => `threads-by:#conversations:${list}`,
    'zset for `all`, and per digest of a chat, tenant or owner; "<ms of the last change> <conversation>"',
  ),
  openConversations: key('threads-by:#open-conversations', 'zset; the conversations that have open turns'),
  conversationTimes: key(
    'threads-by:#conversation-times',
    'zset; conversation without open turns -> ms when it expires',
  ),
  conversationChannel: key('message:#conversations', 'channel; ids of conversations that have changed'),
};
