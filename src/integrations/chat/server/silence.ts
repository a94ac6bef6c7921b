// Times the checks of a turn's state. They are made only while its stream is silent, and less often the longer that lasts.

import { exponentialMs } from '../../../base/async/backoff.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { UiChunk } from '../../ai/web/parts.js';
import type { ChatDeps } from '../conversations/ports.js';

const MAX_CHECK_MS = 4000;

export type Pages = AsyncGenerator<readonly UiChunk[], void>;

/** Yields the pages, and undefined whenever a check is due. */
export async function* withSilences(
  deps: ChatDeps,
  pages: Pages,
  firstMs: number,
): AsyncGenerator<readonly UiChunk[] | undefined> {
  try {
    for (;;) {
      const next = pages.next();
      for (let ms = firstMs; !(await settlesWithin(deps, next, ms)); ms = exponentialMs(ms, MAX_CHECK_MS, 1))
        yield undefined;
      const { done, value } = await next;
      if (done) return;
      yield value;
    }
  } finally {
    // It waits for a pending read, which ends with the request's signal.
    void pages.return();
  }
}

function settlesWithin(deps: ChatDeps, promise: Promise<unknown>, ms: number): Promise<boolean> {
  let cancel: Cancel;
  return new Promise<boolean>((resolve) => {
    cancel = deps.clock.after(ms, () => resolve(false), 'poll');
    void Promise.allSettled([promise]).then(() => resolve(true));
  }).finally(() => cancel());
}
