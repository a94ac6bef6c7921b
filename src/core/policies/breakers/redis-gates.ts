// The Redis implementation of gate-store.ts.

import { jsonForLua, loadScript } from '../../../base/redis/script.js';
import type { TaskConnection } from '../../queue/task/connection.js';
import type { GateStore } from './gate-store.js';

const scripts = {
  setGates: loadScript('core/policies/breakers', 'set-gates'),
};

export function redisGates({ execute }: TaskConnection): GateStore {
  return {
    async setGates({ paused, breakers }) {
      const states = breakers.flatMap(([name, state]) => [name, jsonForLua(state)]);
      await execute(scripts.setGates, [paused.length, ...paused, ...states]);
    },
  };
}
