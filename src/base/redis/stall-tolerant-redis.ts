// An ioredis connection whose timeouts tolerate a stalled process: pending responses are read before a timeout fires.
import type { Socket } from 'node:net';
import { Command, type Redis } from 'ioredis';
import { UntracedRedis } from './untraced-redis.js';

/**
 * After a handler blocks the event loop, or the process is starved of CPU, timers run before responses that arrived
 * long ago. With two consecutive timers, a stall consumes at most half of the timeout, and the responses are read
 * during the other half.
 */
function afterHalves(ms: number, keep: (timer: NodeJS.Timeout) => void, onTimeout: () => void): void {
  keep(setTimeout(() => keep(setTimeout(onTimeout, ms / 2)), ms / 2));
}

/** Private ioredis fields, which it clears when a response arrives or the connection ends. */
interface CommandTimer {
  _commandTimeoutTimer?: NodeJS.Timeout;
}
interface SocketTimer {
  socketTimeoutTimer: NodeJS.Timeout | undefined;
  readonly stream: Socket;
}

function setCommandTimer(this: Command, ms: number): void {
  const timers = this as unknown as CommandTimer;
  // A command that waited for its connection is sent a second time, and keeps its first timer.
  if (timers._commandTimeoutTimer !== undefined) return;
  afterHalves(
    ms,
    (timer) => {
      timers._commandTimeoutTimer = timer;
    },
    () => this.reject(new Error('Command timed out')),
  );
}

function setSocketTimer(redis: Redis): void {
  const timers = redis as unknown as SocketTimer;
  const { stream } = timers;
  const ms = redis.options.socketTimeout!;
  const stop = (): void => {
    clearTimeout(timers.socketTimeoutTimer);
    timers.socketTimeoutTimer = undefined;
  };
  afterHalves(
    ms,
    (timer) => {
      timers.socketTimeoutTimer = timer;
    },
    () => {
      stop();
      stream.destroy(new Error(`no response for ${ms} ms`));
    },
  );
  // Runs after the ioredis listener that dequeues the completed commands.
  stream.once('data', () => {
    stop();
    if (redis.commandQueue.length > 0) setSocketTimer(redis);
  });
}

export class StallTolerantRedis extends UntracedRedis {
  override sendCommand(...[command, stream]: Parameters<Redis['sendCommand']>): unknown {
    command.setTimeout = setCommandTimer;
    return super.sendCommand(command, stream);
  }
}
// The class cannot override these: one is private in the types of ioredis, and the other has many overloads.
Object.assign(StallTolerantRedis.prototype, {
  // ioredis would flatten the arguments first, which for a batch with hundreds of them takes longer than sending them.
  async evalsha(this: Redis, ...args: Command['args']) {
    const command = new Command('evalsha', [], { replyEncoding: 'utf8' });
    command.args = args;
    command.stringifyArguments();
    const reply = await this.sendCommand(command);
    // A command outlives its reply until the next full collection, because V8 puts its `reject` in the old generation.
    command.args = [];
    return reply;
  },
  setSocketTimeout(this: Redis) {
    setSocketTimer(this);
  },
});
