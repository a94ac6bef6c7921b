// The scenario of docs/guides/reference-workflows.md: three agents and an MCP client resolve an incident in a git
// repository, on RabbitMQ and Redis.
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { Foreign } from '../protocol/foreign.js';
import { run } from '../support/muster-program.js';

const root = path.resolve(__dirname, '../..');
const page = readFileSync(path.join(root, 'docs/guides/reference-workflows.md'), 'utf8');
const file = path.join(root, 'examples/incident.mjs');
const output = /<!-- output: examples\/incident.mjs -->\n```.*\n([\s\S]*?)```/.exec(page)![1];

it('prints the documented output', async () => {
  const foreign = await Foreign.open();
  try {
    const program = run(root, [file], { ...foreign.settings, MUSTER_LOG_LEVEL: 'silent' });
    expect(await program.ended).toBe(0);
    expect(program.out()).toBe(output);
  } finally {
    await foreign.close();
  }
}, 240_000);
