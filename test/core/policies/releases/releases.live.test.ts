// Runs releases.suite.ts on real servers.
import { setTimeout as sleep } from 'node:timers/promises';
import { storeReader } from '../../../../src/app/stores.js';
import { explain } from '../../../../src/modules/views/why/read.js';
import { eventually } from '../../../support/eventually.js';
import { caseCount } from '../../../support/seeds.js';
import { world } from '../../../support/world.js';
import { deploymentsSuite } from './deployments.suite.js';
import { releasesSuite, type Stage } from './releases.suite.js';

async function open(): Promise<Stage> {
  const live = await world();
  await live.manager();
  return {
    client: live.client,
    join: (id, offers, options) => live.join(id, offers, options),
    until: (what) => (what instanceof Promise ? what : eventually(what, Boolean)),
    sleep,
    why: (id) => explain(storeReader(live.client.instance), id),
    close: () => live.close(),
  };
}

releasesSuite(open, caseCount(3));
deploymentsSuite(open);
