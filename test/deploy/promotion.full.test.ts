// The chart's promotion of releases, when pods start later than the setup Job runs.
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { capability } from 'muster';
import { DeployedWorld } from '../support/deployed-world.js';
import { DEPLOY, ROOT } from './tools.js';

jest.setTimeout(90_000);

let w: DeployedWorld;
let bin: string;
beforeEach(async () => {
  w = await DeployedWorld.open();
  bin = mkdtempSync(join(tmpdir(), 'muster-promotion-'));
  symlinkSync(join(ROOT, 'bin/muster.cjs'), join(bin, 'muster'));
  await startPod('v1');
});
afterEach(() => w.close().finally(() => rmSync(bin, { recursive: true })));

const startPod = (release: string) => w.join(release, [capability('answer').handle(() => release)], { release });
const answer = async () => w.admin.client.result(await w.admin.client.submit('answer', {}));

function upgrade(release: string, ...old: string[]) {
  const settings = Object.entries(w.logins.as('manager')).map(([name, value]) => [name, String(value)]);
  const env = {
    ...Object.fromEntries(settings),
    PATH: `${bin}${delimiter}${process.env.PATH}`,
    SETUP_POOLS: JSON.stringify([{ release, old, capabilities: ['answer'] }]),
  };
  return promisify(execFile)(process.execPath, [join(DEPLOY, 'k8s/chart/files/promote-releases.cjs')], { env });
}

it('gives an old release that starts late no work until the values name it', async () => {
  await upgrade('v1', 'v2');
  await startPod('v2');
  expect(await answer()).toBe('v1');
  await upgrade('v2', 'v1');
  expect(await answer()).toBe('v2');
});

it('keeps a canary beside an old release that has never started', async () => {
  await w.admin.client.releases.promote('v3', { percent: 10 });
  await upgrade('v3', 'v1', 'v2');
  await startPod('v3');
  await upgrade('v3', 'v1', 'v2');
  expect(await w.admin.client.releases.get('v3')).toMatchObject({ status: 'canary' });
});

it('leaves new work on the current release until a pod without a release is ready', async () => {
  await startPod('v2');
  await w.admin.client.releases.promote('v3', { percent: 10 });
  await startPod('v3');
  await upgrade('', 'v1', 'v2', 'v3');
  expect(await answer()).toBe('v2');
});
