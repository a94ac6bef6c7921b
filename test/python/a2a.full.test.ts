// A Python handler asks its A2A caller.
import { connect } from '../../src/index.js';
import { a2aClient, send, summary } from '../interfaces/api/a2a/client.js';
import { eventually } from '../support/eventually.js';
import { serving } from '../support/http.js';
import { killPythons, startAgent } from './support.js';

it('resumes with the answer after it was suspended', async () => {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const { api } = await serving(client);
  try {
    await startAgent('asker.py', { api: api.url });
    for (const [name, question, answer, result] of [
      ['double', 'Which number?', '21', 42],
      ['greet', 'Who?', 'Ann', 'Hello, Ann'],
    ] as const) {
      const caller = await a2aClient(api.url, name);
      const asked = await send(caller, [{ data: {} }]);
      expect(summary(asked)).toEqual({ state: 'INPUT_REQUIRED', says: question });
      await eventually(
        () => client.task(asked.id),
        (task) => task?.status === 'suspended',
      );
      expect(summary(await send(caller, answer, { taskId: asked.id })).result).toEqual([result]);
    }
  } finally {
    await killPythons();
    await api.stop();
    await client.close();
  }
});
