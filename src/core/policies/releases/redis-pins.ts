// The Redis implementation of pin-store.ts.
import { loadScript, type Reply } from '../../../base/redis/script.js';
import { readyTasks } from '../../queue/task/answers.js';
import type { TaskConnection } from '../../queue/task/connection.js';
import type { PinStore, RepinAnswer } from './pin-store.js';
import { writeVersion } from './traits.js';

const FOLDER = 'core/policies/releases';
const scripts = {
  rejectInput: loadScript(FOLDER, 'reject-input'),
  requireVersion: loadScript(FOLDER, 'require-version'),
  repin: loadScript(FOLDER, 'repin'),
};

export function redisPins({ execute }: TaskConnection): PinStore {
  return {
    async rejectInput(id, token) {
      return (await execute(scripts.rejectInput, [id, token])) === 1;
    },

    async requireVersion(id, token, version) {
      return (await execute(scripts.requireVersion, [id, token, writeVersion(version)])) === 1;
    },

    async repin({ id, from = '', to = '', attempt }) {
      const [outcome, ready = []] = (await execute(scripts.repin, [id, from, to, attempt ?? ''])) as [
        RepinAnswer['outcome'],
        Reply?,
      ];
      return { outcome, ready: readyTasks(ready) };
    },
  };
}
