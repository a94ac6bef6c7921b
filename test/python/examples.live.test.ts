// The manual's programs for Python workflows and Pydantic AI run to their end.
import { join } from 'node:path';
import { connect } from '../../src/app/client/connect.js';
import { serving } from '../support/http.js';
import { killPythons, ROOT, runPython } from './support.js';

jest.setTimeout(120_000);

afterAll(killPythons);

it.each([
  ['workflows.py', 'booked server-7\nunit passed, browser passed; #42 runs on server-7\n'],
  ['support_desk.py', 'refunding the order\nRefunded.\n'],
])('runs %s', async (file, output) => {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const http = await serving(client);
  try {
    expect(await runPython([file], { cwd: join(ROOT, 'examples/python'), api: http.api.url })).toBe(output);
  } finally {
    await http.stop();
    await client.close();
  }
});
