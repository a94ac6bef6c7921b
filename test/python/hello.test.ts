import { join } from 'node:path';
import { connect } from '../../src/client/connect.js';
import { serving } from '../support/http.js';
import { killPythons, ROOT, runPython } from './support.js';

afterAll(killPythons);

test('hello world runs an agent and a client in one program', async () => {
  const client = await connect({ memory: true });
  const { api, stop } = await serving(client);
  try {
    expect(await runPython([join(ROOT, 'examples/python/hello.py')], { api: api.url })).toBe('Hello, world!\n');
  } finally {
    await stop();
    await client.close();
  }
});
