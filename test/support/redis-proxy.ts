// A Redis proxy that parses RESP 2 and 3 and matches replies to commands, so that a script's reply can be dropped after
// the script has run.

import type { Script } from '../../src/base/redis/script.js';
import { taskScriptNamed } from './task-scripts.js';
import { type Protocol, type Splitter, type Way, WireProxy } from './wire-proxy.js';

export interface RedisUnit {
  readonly bytes: Buffer;
  /** The command in lower case; for a reply, its command. '' for unsolicited messages (pub/sub). */
  readonly command: string;
  /** Its first argument: the digest of a script. */
  readonly argument: string;
}

/** The end of the reply or command that starts at `at`, or undefined if it is incomplete. */
export function endOfValue(bytes: Buffer, at: number): number | undefined {
  const line = bytes.indexOf('\r\n', at, 'latin1');
  if (line < 0) return undefined;
  const after = line + 2;
  const count = Number(bytes.toString('latin1', at + 1, line));
  switch (String.fromCharCode(bytes[at]!)) {
    case '$':
    case '=':
    case '!':
      if (count < 0) return after;
      return bytes.length < after + count + 2 ? undefined : after + count + 2;
    case '*':
    case '~':
    case '>':
      return endOfValues(bytes, after, count);
    case '%':
      return endOfValues(bytes, after, count * 2);
    default:
      return after;
  }
}

function endOfValues(bytes: Buffer, at: number, count: number): number | undefined {
  let end: number | undefined = at;
  for (let i = 0; i < count && end !== undefined; i++) end = end < bytes.length ? endOfValue(bytes, end) : undefined;
  return end;
}

class RespSplitter implements Splitter<RedisUnit> {
  readonly #nameOf: (bytes: Buffer) => Omit<RedisUnit, 'bytes'>;
  #rest: Buffer<ArrayBufferLike> = Buffer.alloc(0);

  constructor(nameOf: (bytes: Buffer) => Omit<RedisUnit, 'bytes'>) {
    this.#nameOf = nameOf;
  }

  push(chunk: Buffer): readonly RedisUnit[] {
    const units: RedisUnit[] = [];
    this.#rest = Buffer.concat([this.#rest, chunk]);
    while (this.#rest.length > 0) {
      const end = endOfValue(this.#rest, 0);
      if (end === undefined) break;
      const bytes = Buffer.from(this.#rest.subarray(0, end));
      this.#rest = this.#rest.subarray(end);
      units.push({ bytes, ...this.#nameOf(bytes) });
    }
    return units;
  }
}

function wordsOf(bytes: Buffer, most: number): string[] {
  const words: string[] = [];
  for (let at = bytes.indexOf('\r\n') + 2; words.length < most && at < bytes.length;) {
    const line = bytes.indexOf('\r\n', at);
    const end = endOfValue(bytes, at)!;
    words.push(bytes.toString('utf8', line + 2, end - 2));
    at = end;
  }
  return words;
}

const protocol: Protocol<RedisUnit> = {
  open() {
    const asked: Omit<RedisUnit, 'bytes'>[] = [];
    return {
      'to-server': new RespSplitter((bytes) => {
        const [command = '', argument = ''] = wordsOf(bytes, 2);
        const named = { command: command.toLowerCase(), argument };
        asked.push(named);
        return named;
      }),
      'to-client': new RespSplitter((bytes) => {
        // Push messages are not replies. RESP 3 marks them; RESP 2 sends ["message", ...] on connections that only
        // subscribe.
        const isPushed = bytes[0] === 0x3e || bytes.toString('latin1', 4, 15) === '$7\r\nmessage';
        return (isPushed ? undefined : asked.shift()) ?? { command: '', argument: '' };
      }),
    };
  },
};

export class RedisProxy extends WireProxy<RedisUnit> {
  static start(target: string): Promise<RedisProxy> {
    const url = new URL(target);
    return new RedisProxy(url, protocol).listen(url);
  }
}

/** The script of the task store by this name. */
export function taskScript(name: string): Script {
  const script = taskScriptNamed(name);
  if (script === undefined) throw new Error(`No script of the task store is called '${name}'.`);
  return script;
}

/** That script, by its digest or, where Redis did not know it, by its source. */
function runs(name: string): (unit: RedisUnit) => boolean {
  const { digest, source } = taskScript(name);
  return ({ command, argument }) =>
    (command === 'evalsha' && argument === digest) || (command === 'eval' && argument === source);
}

/** This script on its way to Redis. */
export function isCall(script: string): (unit: RedisUnit, way: Way) => boolean {
  const isIt = runs(script);
  return (unit, way) => way === 'to-server' && isIt(unit);
}

/** The reply to this script, which has run by then. */
export function isAnswer(script: string): (unit: RedisUnit, way: Way) => boolean {
  const isIt = runs(script);
  return (unit, way) => way === 'to-client' && unit.bytes[0] !== 0x2d && isIt(unit);
}
