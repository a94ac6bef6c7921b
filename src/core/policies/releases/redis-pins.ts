// The Redis implementation of pin-store.ts.
import type { Reply } from '../../../base/redis/script.js';
import { loadScript } from '../../../base/redis/script.js';
import { readyTasks } from '../../queue/task/answers.js';
import type { TaskConnection } from '../../queue/task/connection.js';
import { writeVersion } from '../routing/names.js';
import type { Repin, RepinAnswer } from './pin-store.js';

const FOLDER = 'core/policies/releases';
const scripts = {
  rejectInput: loadScript(FOLDER, 'reject-input'),
  requireVersion: loadScript(FOLDER, 'require-version'),
  repin: loadScript(FOLDER, 'repin'),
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
