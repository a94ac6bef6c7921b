// Connects the events of a process to its count of finished tasks, which `muster status` and failure triggers read.

import { reportFailure } from '../../base/async/service.js';
import { within } from '../../base/async/within.js';
import type { Emitter } from '../../core/emitter.js';
import type { ThroughputCounter } from '../../modules/views/throughput/counter.js';
import type { Ports } from '../instance.js';

const COUNTED: ReadonlySet<string> = new Set(['task.completed', 'task.dead', 'task.retrying', 'task.tool_failed']);
/** How long closing waits for a store that does not respond. */
const CLOSE_MS = 1000;

/** Returns ports that count the tasks of every instance on them. The first such task loads the counter. */
export function countingThroughput<Given extends Ports>(ports: Given): Given {
  const { clock, names } = ports;
  let counting: { readonly counter: ThroughputCounter; readonly emitter: Emitter } | undefined;
  let isClosed = false;
  const start = (emitter: Emitter) => {
    const { ThroughputCounter } =
      require('../../modules/views/throughput/counter.js') as typeof import('../../modules/views/throughput/counter.js');
    return { counter: new ThroughputCounter({ store: ports.throughput, clock, names, emitter }), emitter };
  };
  return {
    ...ports,
    observe(emitter) {
      ports.observe(emitter);
      emitter.on(
        function throughput(record) {
          counting ??= start(emitter);
          counting.counter.count(record as Parameters<ThroughputCounter['count']>[0]);
        },
        (event) => !isClosed && COUNTED.has(event),
      );
    },
    async close() {
      isClosed = true;
      if (counting !== undefined) {
        const { counter, emitter } = counting;
        const stored = counter.stop().catch((error) => reportFailure(emitter, 'throughput', error));
        await within(clock, CLOSE_MS, stored);
      }
      await ports.close();
    },
  };
}
