// The connection of ioredis, but a process that stood still for a while reads its answers before it gives them up.
import type { Socket } from 'node:net';
import { Command, Redis } from 'ioredis';

/**
 * When a handler blocked this process, or the machine gave it no CPU time, it runs its timers first, although the answers may have come long
 * ago. Such a pause uses up one half of the time at most: answers are read before the other half is over.
 */
function afterHalves(ms: number, keep: (timer: NodeJS.Timeout) => void, over: () => void): void {
  keep(setTimeout(() => keep(setTimeout(over, ms / 2)), ms / 2));
}

/** What ioredis keeps private, and clears when an answer comes or the connection ends. */
interface CommandTimer {
  _commandTimeoutTimer?: NodeJS.Timeout;
}
interface SocketTimer {
  socketTimeoutTimer: NodeJS.Timeout | undefined;
  readonly stream: Socket;
}

function limitCommand(this: Command, ms: number): void {
  const timers = this as unknown as CommandTimer;
  // One that waited for its connection is sent a second time, with its first timer.
  if (timers._commandTimeoutTimer !== undefined) return;
  afterHalves(
    ms,
    (timer) => {
      timers._commandTimeoutTimer = timer;
    },
    () => this.reject(new Error('Command timed out')),
  );
}

function limitSilence(redis: Redis): void {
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
      stream.destroy(new Error(`it has not answered for ${ms} ms`));
    },
  );
  // Runs after the listener of ioredis that takes the answers from the queue.
  stream.once('data', () => {
    stop();
    if (redis.commandQueue.length > 0) limitSilence(redis);
  });
}

export class PatientRedis extends Redis {
  override sendCommand(...[command, stream]: Parameters<Redis['sendCommand']>): unknown {
    command.setTimeout = limitCommand;
    return super.sendCommand(command, stream);
  }
}
// The class cannot name these: one is private in the types of ioredis, the other has many signatures.
Object.assign(PatientRedis.prototype, {
  // ioredis would flatten the arguments first. For a batch with hundreds of them that takes longer than to send them.
  evalsha(this: Redis, ...args: Command['args']) {
    const command = new Command('evalsha', [], { replyEncoding: 'utf8' });
    command.args = args;
    command.stringifyArguments();
    return this.sendCommand(command);
  },
  setSocketTimeout(this: Redis) {
    limitSilence(this);
  },
});
