// The official conformance suite against /mcp: the scenarios for servers that offer tools with text results.
import { execFile } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import { z } from 'zod';
import type { RunningAgent } from '../../../src/app/agent/agent.js';
import type { Client } from '../../../src/app/client/client.js';
import { agent, capability, connect } from '../../../src/index.js';
import { type Caller, serving } from '../../support/http.js';

const SUITE = require.resolve('@modelcontextprotocol/conformance/dist/index.js');
const SCENARIOS = [
  'server-initialize',
  'ping',
  'tools-list',
  'tools-call-simple-text',
  'tools-call-error',
  'tools-call-with-progress',
  'server-sse-multiple-streams',
  'dns-rebinding-protection',
];

const options = { description: 'A tool that the suite calls.', input: z.object({}), expose: ['mcp'] } as const;
const OFFERS = [
  capability('test_simple_text', options).handle(() => 'Some text.'),
  capability('test_error_handling', options).handle(() => {
    throw Object.assign(new Error('It failed.'), { retryable: false });
  }),
  capability('test_tool_with_progress', options).handle(async (_, context) => {
    // The API reads progress twice a second.
    for (const fraction of [0.25, 0.5, 0.75]) await Promise.all([context.progress(fraction), delay(1500)]);
    return 'Done.';
  }),
];

describe('the conformance suite', () => {
  let client: Client;
  let running: RunningAgent;
  let http: Caller;
  beforeAll(async () => {
    client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    running = await agent('tools', OFFERS).start(client);
    http = await serving(client);
  });
  afterAll(async () => {
    await http.stop();
    await running.stop();
    await client.close();
  });

  it.each(SCENARIOS)('passes %s', async (scenario) => {
    const args = [SUITE, 'server', '--url', `${http.api.url}/mcp`, '--scenario', scenario];
    const printed = await new Promise((resolve) =>
      execFile(process.execPath, args, (_, out, err) => resolve(out + err)),
    );
    expect(printed).toMatch(/Passed: ([1-9]\d*)\/\1, 0 failed/);
  });
});
