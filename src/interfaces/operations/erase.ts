// The operation that erases finished trees.
import { eraseRequest, workErasure } from '../../modules/storage/erasure/contract.js';
import { sdkOperation } from './definition.js';

/** Declares no `changes`, because the journal must not receive its labels. It writes its own entries. */
export const eraseTrees = sdkOperation({
  id: 'erase',
  path: 'POST /api/v1/erase',
  command: 'erase',
  role: 'admin',
  summary: 'Permanently delete a finished tree, or all trees with some labels',
  description:
    'Includes their dead letters, histories, blobs, output and archive. They never run again. It is safe to repeat.',
  input: eraseRequest,
  output: workErasure,
  answer: 'What was erased, and what could not be reached.',
  errors: ['NOT_ERASABLE', 'NOT_SUPPORTED'],
  run({ client, actor, label: actorLabel }, { dry_run: dryRun = false, ...selection }) {
    const { eraseWork } =
      require('../../modules/storage/erasure/erase.js') as typeof import('../../modules/storage/erasure/erase.js');
    return eraseWork(client.instance, selection, { dryRun, actor, actorLabel });
  },
});

export const operations = [eraseTrees];
