// The command line in a project: `agent run` finds its level, and `doctor` and `status` advise the switch.
import { mkdirSync, realpathSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { capability } from '../../src/index.js';
import { environmentOf, json, muster } from '../interfaces/cli/terminal.js';
import { eventually } from '../support/eventually.js';
import { aFolder, root, run } from '../support/muster-program.js';
import { type World, world } from '../support/world.js';

const UNSET = { MUSTER_DEFAULTS: '' };
const work = capability('work').handle(() => 'done');

let w: World;
beforeAll(async () => {
  w = await world({ settings: UNSET });
  await w.manager();
});
afterEach(() => w.endMembers());
afterAll(() => w.close());

it('advises the switch only for agents that have 0.2 by omission', async () => {
  const advice = async () => {
    const [doctor, status] = [await json(['doctor'], environmentOf(w)), await muster(['status'], environmentOf(w))];
    const findings = doctor.document.findings as { level: string; cause: string; next?: string }[];
    return {
      doctor: findings.filter(({ next }) => next?.includes('MUSTER_DEFAULTS=0.3')),
      status: status.out.match(/.*by omission.*\n.*MUSTER_DEFAULTS=0\.3/g) ?? [],
    };
  };
  await w.join('safer', work, { defaults: '0.3' });
  await w.join('chosen', work, { defaults: '0.2' });
  await w.join('configured', work, {}, { MUSTER_DEFAULTS: '0.2' });
  expect(await advice()).toEqual({ doctor: [], status: [] });

  await w.join('unaware', work);
  expect(await advice()).toMatchObject({
    doctor: [{ level: 'note', cause: '0.2 by omission on 1 agent: unaware' }],
    status: [expect.stringContaining('1 agent has defaults 0.2')],
  });
});

it("`agent run` uses the level of its file's project, and `doctor` names the file", async () => {
  const outside = realpathSync(aFolder());
  const project = join(outside, 'shop');
  mkdirSync(join(project, 'src'), { recursive: true });
  writeFileSync(join(project, 'package.json'), '{"muster": {"defaults": "0.3"}}');
  writeFileSync(
    join(project, 'src/agent.cjs'),
    `const { agent, capability } = require(${JSON.stringify(root)});
     module.exports = agent('second', capability('job').handle(() => 'done'));`,
  );
  const start = (cwd: string, ...words: string[]) =>
    run(cwd, [join(root, 'bin/muster.cjs'), ...words], environmentOf(w) as Record<string, string>);

  w.note('second', ['job']);
  const second = start(outside, 'agent', 'run', 'shop/src/agent.cjs');
  try {
    await eventually(second.out, (out) => out.includes('offers job'), { withinMs: 30_000 });
    const { id } = await w.client.submit('job', {});
    await w.client.result(id);
    expect(await w.client.task(id)).toMatchObject({ defaults: '0.3' });
  } finally {
    second.process.kill('SIGTERM');
    await second.ended;
  }

  const doctor = start(join(project, 'src'), 'doctor');
  await doctor.ended;
  expect(doctor.out()).toContain(`defaults 0.3 from ${join(project, 'package.json')}`);
}, 60_000);
