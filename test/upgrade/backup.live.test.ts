// The documented restore, with a backup that was taken before an upgrade. test/faults/backup-restore.full.test.ts runs the
// commands for Redis and RabbitMQ.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { loadSnapshot, takeSnapshot } from '../modules/storage/recovery/snapshots.js';
import { eventually } from '../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../support/postgres.js';
import { world } from '../support/world.js';
import type { ScenarioRecording } from './recording.js';
import { isTested, readFixture, SINCE_0_2 } from './releases.js';
import { restore } from './restore.js';
import { AGENT_OPTIONS, type Effect, offersOf } from './scenarios/offers.js';
import { startService } from './scenarios/service.js';

const SCENARIO = 'a workflow that waits for an approval, which is given';

/** Runs the commands for PostgreSQL of a block in the manual. */
function runDocumented(block: 'backup' | 'restore', url: string, prefix: string, cwd: string): void {
  const manual = readFileSync(join(__dirname, '../../docs/operations/deployment.md'), 'utf8');
  const commands = new RegExp(`<!-- ${block} -->\\n\`\`\`sh\\n([^\`]+)`).exec(manual)![1]!.match(/^in_postgres .*/gm)!;
  const { hostname, port, username, password, pathname } = new URL(url);
  const env = {
    PATH: process.env.PATH,
    MUSTER_PREFIX: prefix,
    PGHOST: hostname,
    PGPORT: port,
    PGUSER: username,
    PGPASSWORD: password,
    PGDATABASE: pathname.slice(1) || 'postgres',
  };
  execFileSync('sh', ['-ec', ['in_postgres() { "$@"; }', ...commands].join('\n')], { cwd, env });
}

function testBackup(release: string): void {
  const cleanups: (() => unknown)[] = [];
  afterAll(async () => {
    for (const cleanup of cleanups.reverse()) await cleanup();
  }, 60_000);

  it('is restored over the upgraded installation, and its workflow repeats no step', async () => {
    const fixture = readFixture<ScenarioRecording>(release, 'scenarios-postgres');
    const folder = mkdtempSync(join(tmpdir(), 'muster-backup-'));
    const directory = join(folder, 'workspaces');
    const [url, service] = await Promise.all([postgresUrl(), startService([])]);
    cleanups.push(() => rmSync(folder, { recursive: true, force: true }), service.stop);
    const blobs = pathToFileURL(join(folder, 'blobs')).href;
    const w = await world({
      settings: {
        MUSTER_ISOLATION: 'none',
        WORKSPACE_DIR: directory,
        MUSTER_BLOBS: blobs,
        MUSTER_POSTGRES_URL: url,
      },
    });
    cleanups.push(() => w.close());
    const replace = { [fixture.service]: service.url, ...(fixture.directory && { [fixture.directory]: directory }) };
    const recorded = (await restore(w, fixture, { replace })).scenarios[SCENARIO]!;
    const inRedis = await takeSnapshot(w);
    runDocumented('backup', url, w.prefix, folder);

    const { instance } = await w.manager();
    await eventually(() => instance.ports.recovery!.isComplete(), Boolean);
    await w.stopManagers();

    runDocumented('restore', url, w.prefix, folder);
    await loadSnapshot(w, inRedis);
    await w.manager();
    const effects: string[] = [];
    const onEffect = ({ scenario, name }: Effect): void => void (scenario === SCENARIO && effects.push(name));
    await w.join('main', offersOf('current', onEffect, directory).main[0]!, AGENT_OPTIONS);
    const client = await w.connect();
    const id = recorded.workflow!.state.workflow_id;
    expect(await client.approve(id)).toBe(true);
    await client.result(id);
    expect([recorded.effects, effects]).toEqual([['first', 'second'], ['last']]);
  }, 120_000);
}

for (const release of SINCE_0_2.filter(isTested))
  describeWithPostgres(`a backup of release ${release}`, () => testBackup(release));
