// The limit on the effects of one task.

import { MemoryWorld } from '../../../src/app/memory-stores.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { MAX_CALLS } from '../../../src/core/queue/task/rules/reserved-keys.js';
import type { Grant } from '../../../src/core/queue/task/store-types.js';
import { portsOf } from '../../support/embedded.js';
import { aContext, aTask } from '../../support/task-stage.js';

it('is reported before the next effect runs, and does not count the records of calls', async () => {
  const { tasks, close } = portsOf(new MemoryWorld({ clock: new ManualClock() }));
  await tasks.submit(aTask('t'), aContext(), '');
  const { token } = (await tasks.claim({ id: 't', holder: 'ann-aaaaaa', redelivered: false })) as Grant;
  const once = (key: string, result?: string) => tasks.once('t', token, key, result);
  await once('#call:a', '1');
  await Promise.all(Array.from({ length: MAX_CALLS - 1 }, (_, n) => once(`k${n}`, '1')));
  expect(await once('last', '1')).toEqual({ outcome: 'recorded' });
  expect([await once('next'), await once('next', '1')]).toEqual([{ outcome: 'full' }, { outcome: 'full' }]);
  expect(await once('last')).toEqual({ outcome: 'kept', result: '1' });
  expect(await once('#call:b', '2')).toEqual({ outcome: 'recorded' });
  await close();
}, 120_000);
