// See disturbances.ts. The agent is a process, which is killed with SIGKILL or replaced by another version.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { chatHandler } from 'muster/chat';
import { describeWithPostgres, postgresUrl } from '../../support/postgres.js';
import { caseCount } from '../../support/seeds.js';
import { type Settings, world } from '../../support/world.js';
import { checkVisit, type Shop, type Visit, visits } from './disturbances.js';

jest.setTimeout(240_000);

const acts = (...all: Visit[number]['act'][]): Visit => all.map((act) => ({ act, tab: 0, after: 'change' }));

async function check(settings: Settings): Promise<void> {
  const w = await world({ settings: { ...settings, MUSTER_DRAIN_MS: 50 } });
  const folder = mkdtempSync(join(tmpdir(), 'muster-chat-'));
  const log = join(folder, 'effects');
  writeFileSync(log, '');
  await w.manager();
  let version = 1;
  let child: ChildProcess | undefined;
  async function end(signal: NodeJS.Signals): Promise<void> {
    if (child?.kill(signal)) await once(child, 'exit');
  }
  async function replace(signal: NodeJS.Signals): Promise<void> {
    await end(signal);
    const execArgv = ['-r', join(__dirname, '../../support/register.cjs')];
    child = fork(join(__dirname, 'desk.ts'), [JSON.stringify({ settings: w.settings, log, version })], {
      execArgv,
      silent: true,
    });
    await once(child, 'message');
  }
  const shop: Shop = {
    handler: chatHandler('support', { client: w.client, authorize: () => ({ user: 'ann', mayDecide: () => true }) }),
    effects: () =>
      readFileSync(log, 'utf8')
        .split('\n')
        .filter(Boolean)
        .map((line) => JSON.parse(line)),
    kill: () => replace('SIGKILL'),
    deploy() {
      version += 1;
      return replace('SIGTERM');
    },
  };
  try {
    await replace('SIGKILL');
    let count = 0;
    const examples: [Visit][] = [[acts('long', 'kill', 'refund', 'deploy', 'approve', 'reload')]];
    const property = fc.property(visits, (visit) => checkVisit(shop, `c${++count}`, visit));
    await fc.assert(property, {
      examples,
      numRuns: Number(process.env.MUSTER_TEST_RUNS ?? examples.length + caseCount(3)),
      endOnFailure: true,
    });
  } finally {
    await end('SIGKILL');
    await w.close();
    rmSync(folder, { recursive: true });
  }
}

describeWithPostgres('with real servers', () => {
  it('shows the stored conversation and repeats no tool', async () =>
    check({ MUSTER_POSTGRES_URL: await postgresUrl() }));
});
