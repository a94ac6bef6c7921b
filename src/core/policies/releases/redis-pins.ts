import type { Reply } from '../../../base/redis/script.js';
import { writeVersion } from '../../queue/routes/names.js';
import type { TaskConnection } from '../../queue/tasks/redis/connection.js';
import { readyTasks } from '../../queue/tasks/redis/replies.js';
import { taskScript } from '../../queue/tasks/redis/scripts.js';
import type { Repin, RepinAnswer } from './pin-store.js';

const scripts = {
  rejectInput: taskScript('reject-input'),
  requireVersion: taskScript('require-version'),
  repin: taskScript('repin'),
};

export function redisPins({ execute }: TaskConnection) {
  return {
    async rejectInput(id: string, token: number): Promise<boolean> {
      return (await execute(scripts.rejectInput, [id, token])) === 1;
    },

    async requireVersion(id: string, token: number, version: string): Promise<boolean> {
      return (await execute(scripts.requireVersion, [id, token, writeVersion(version)])) === 1;
    },

    async repin({ id, from = '', to = '', attempt }: Repin): Promise<RepinAnswer> {
      const [outcome, ready = []] = (await execute(scripts.repin, [id, from, to, attempt ?? ''])) as [
        RepinAnswer['outcome'],
        Reply?,
      ];
      return { outcome, ready: readyTasks(ready) };
    },
  };
}
