// Measures one call: Redis commands (also those in scripts), the longest command, and the CPU time and peak memory of
// the process that serves it.
const { readFileSync, writeFileSync } = require('node:fs');
const { setTimeout: pause } = require('node:timers/promises');
const { Redis } = require('ioredis');
const { cpuOf } = require('../stage.cjs');

/** The meter's own, and those that open a connection. */
const IGNORED = /^(info|slowlog|config|client|hello|auth|ping)\b/;
const LOGGED_FROM_US = 1000;

class Meter {
  #redis;

  static async open(redisUrl) {
    const meter = new Meter();
    meter.#redis = new Redis(redisUrl);
    await meter.#redis.flushall();
    await meter.#redis.config('SET', 'slowlog-log-slower-than', LOGGED_FROM_US, 'slowlog-max-len', 10_000);
    return meter;
  }

  async #commands() {
    const stats = [...(await this.#redis.info('commandstats')).matchAll(/cmdstat_(\S+):calls=(\d+)/g)];
    return stats.reduce((sum, [, name, calls]) => (IGNORED.test(name) ? sum : sum + Number(calls)), 0);
  }

  /** Waits for what the previous call has left to do, such as storing its events. */
  async #quietCommands(quietMs) {
    for (let before = await this.#commands(); ;) {
      await pause(quietMs);
      const commands = await this.#commands();
      if (commands === before) return commands;
      before = commands;
    }
  }

  /** `error` is set if the call has failed. CPU time and memory need Linux. */
  async measure(pid, call, quietMs) {
    const isLinux = process.platform === 'linux';
    // Resets the peak of the resident memory.
    if (isLinux) writeFileSync(`/proc/${pid}/clear_refs`, '5');
    const commands = await this.#quietCommands(quietMs);
    await this.#redis.slowlog('RESET');
    const cpuUs = cpuOf(pid);
    const error = await call().then(
      () => undefined,
      ({ message }) => message,
    );
    const peakKiB = isLinux ? /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1] : Number.NaN;
    return {
      error,
      commands: (await this.#commands()) - commands,
      cpuMs: (cpuOf(pid) - cpuUs) / 1000,
      peakMiB: Math.round(peakKiB / 1024),
      longestMs: Math.round(Math.max(0, ...(await this.#redis.slowlog('GET', -1)).map(([, , us]) => us)) / 1000),
    };
  }

  close() {
    this.#redis.disconnect();
  }
}

module.exports = { Meter };
