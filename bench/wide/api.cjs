// The API of muster/api.cjs, whose periodic reads and writes can be deferred, so that they are not counted for a call.
const loops = require('../../dist/base/async/service.js');

const PERIODIC = ['registry', 'load', 'charts', 'throughput'];
const running = new Set();
let hold;

const { repeat } = loops;
loops.repeat = (name, turn, options) => {
  let isFirst = true;
  const deferred = async (signal) => {
    // A call may wait for the first turn.
    while (hold !== undefined && !isFirst) await hold.ended;
    isFirst = false;
    const result = Promise.resolve(turn(signal));
    running.add(result);
    return result.finally(() => running.delete(result));
  };
  return repeat(name, PERIODIC.includes(name) ? deferred : turn, options);
};

const { actor } = require('../actor.cjs');

actor({
  ...require('../muster/api.cjs'),
  async hold() {
    hold = {};
    hold.ended = new Promise((resolve) => Object.assign(hold, { end: resolve }));
    await Promise.allSettled(running);
  },
  release() {
    hold.end();
    hold = undefined;
  },
});
