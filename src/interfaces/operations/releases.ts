// Operations on releases. They declare no `changes`, because the module writes the journal entries itself.
import { z } from 'zod';
import { releaseName } from '../../base/names.js';
import { gives, takes } from '../../base/validation/named-schemas.js';
import {
  moveOptions,
  moveReport,
  promotion,
  releaseDetails,
  releaseState,
  rollbackOptions,
} from '../../modules/automation/releases/contract.js';
import { promoteRelease as promote, rollBackRelease as rollBack } from '../../modules/automation/releases/manage.js';
import { moveRelease as move } from '../../modules/automation/releases/move.js';
import { readRelease, readReleases } from '../../modules/automation/releases/read.js';
import { remoteChecker } from '../../modules/automation/releases/remote-checker.js';
import { operation, storeQuery } from './operation.js';

const release = gives('ReleaseState', releaseState);
const params = z.strictObject({ release: releaseName.meta({ description: 'The name of the release.' }) });

export const listReleases = storeQuery({
  id: 'listReleases',
  path: 'GET /api/v1/releases',
  command: 'release list',
  role: 'viewer',
  summary: 'List releases with their agents and unfinished work, and whether they can be shut down',
  output: gives('ReleaseList', z.strictObject({ items: z.array(release) })),
  answer: 'All releases, newest first.',
  run: async (stores) => ({ items: await readReleases(stores) }),
});

export const showRelease = storeQuery({
  id: 'showRelease',
  path: 'GET /api/v1/releases/{release}',
  command: 'release show',
  role: 'viewer',
  summary: 'Show a release, and compare a canary with the current release',
  params,
  output: gives('ReleaseDetails', releaseDetails),
  answer: 'The release.',
  errors: ['RELEASE_NOT_FOUND'],
  run: (stores, { release }) => readRelease(stores, release),
});

export const promoteRelease = operation({
  id: 'promoteRelease',
  path: 'POST /api/v1/releases/{release}/promote',
  command: 'release promote',
  role: 'operator',
  summary: 'Give a release all new work, or a share of it as a canary',
  description: 'Below 100 percent, the release need not have had an agent yet.',
  params,
  input: takes('ReleasePromotion', promotion),
  output: release,
  answer: 'The release after the change.',
  errors: ['RELEASE_NOT_FOUND'],
  run: ({ client, actor }, { release, ...given }) => promote(client.instance, release, given, actor),
});

export const rollBackRelease = operation({
  id: 'rollBackRelease',
  path: 'POST /api/v1/releases/{release}/rollback',
  command: 'release rollback',
  role: 'operator',
  summary: 'Give new work to the release before this one again',
  description: 'Its pinned tasks stay. It receives new work only until another release has a ready agent.',
  params,
  input: rollbackOptions,
  output: release,
  answer: 'The release after the change.',
  errors: ['RELEASE_NOT_FOUND'],
  run: ({ client, actor }, { release, ...given }) => rollBack(client.instance, release, actor, given),
});

export const moveRelease = operation({
  id: 'moveRelease',
  path: 'POST /api/v1/releases/{release}/move',
  command: 'release move',
  role: 'operator',
  summary: 'Move the pinned tasks that provably fit the code of another release',
  description:
    'An agent of the target replays each workflow without running a step. The move stops if the caller disconnects, and can be repeated.',
  params,
  input: takes('ReleaseMove', moveOptions),
  output: gives('ReleaseMoveReport', moveReport),
  answer: 'How many tasks moved, and why the others stay.',
  errors: ['RELEASE_NOT_FOUND', 'RELEASE_NOT_READY'],
  run: ({ client, actor, signal }, { release, ...given }) =>
    move(client.instance, release, given, { actor, checker: remoteChecker(client, signal), signal }),
});

export const operations = [listReleases, showRelease, promoteRelease, rollBackRelease, moveRelease];
