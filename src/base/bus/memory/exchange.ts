// An in-memory exchange. It routes messages by the rules of AMQP's topic, direct, fanout and headers exchanges.
import type { ExchangeType, IncomingMessage, Link } from '../port.js';

// How many routing keys to cache routes for; a fleet uses a few hundred.
const MAX_CACHED_ROUTES = 1000;

export type Routable = Pick<IncomingMessage, 'routingKey' | 'headers'>;

export class MemoryExchange {
  readonly name: string;
  readonly type: ExchangeType;
  readonly alternate: string | undefined;
  #bindings: { readonly queue: string; readonly routingKey: string; readonly words: readonly string[] }[] = [];
  #links: (Link & { readonly words: readonly string[] })[] = [];
  readonly #routes = new Map<string, readonly string[]>();

  constructor(name: string, type: ExchangeType, alternate: string | undefined) {
    this.name = name;
    this.type = type;
    this.alternate = alternate;
  }

  bind(queue: string, routingKey: string): void {
    const isBound = this.#bindings.some((binding) => binding.queue === queue && binding.routingKey === routingKey);
    if (!isBound) this.#bindings.push({ queue, routingKey, words: routingKey.split('.') });
    this.#routes.clear();
  }

  /** Forwards matching messages to another exchange. */
  link(link: Link): void {
    this.unlink(link);
    this.#links.push({ ...link, words: link.routingKey.split('.') });
  }

  unlink({ to, routingKey }: Link): void {
    this.#links = this.#links.filter((link) => link.to !== to || link.routingKey !== routingKey);
  }

  /** The exchanges to which a message is forwarded. */
  onward({ routingKey, headers }: Routable): readonly string[] {
    if (this.#links.length === 0) return [];
    const words = routingKey.split('.');
    const taken = this.#links.filter((link) => {
      if (link.header !== undefined) return headers[link.header] === true;
      if (this.type === 'direct') return link.routingKey === routingKey;
      return this.type === 'fanout' || matches(link.words, words);
    });
    return taken.map((link) => link.to);
  }

  /** Without a key: removes all bindings of the queue. */
  unbind(queue: string, routingKey?: string): void {
    this.#bindings = this.#bindings.filter(
      (binding) => binding.queue !== queue || (routingKey !== undefined && binding.routingKey !== routingKey),
    );
    this.#routes.clear();
  }

  /** The queues that get a message with this key, each once. */
  route(routingKey: string): readonly string[] {
    const known = this.#routes.get(routingKey);
    if (known !== undefined) return known;
    const words = routingKey.split('.');
    const queues = new Set<string>();
    for (const binding of this.#bindings) {
      if (
        this.type === 'fanout' ||
        (this.type === 'direct' && binding.routingKey === routingKey) ||
        (this.type === 'topic' && matches(binding.words, words))
      ) {
        queues.add(binding.queue);
      }
    }
    const route = [...queues];
    if (this.#routes.size >= MAX_CACHED_ROUTES) this.#routes.clear();
    this.#routes.set(routingKey, route);
    return route;
  }
}

/** `*` matches one word, `#` any number of words, including none. */
export function matches(pattern: readonly string[], words: readonly string[]): boolean {
  // The positions in the pattern that can match the next word.
  let open = afterHashes(pattern, new Set([0]));
  for (const word of words) {
    const next = new Set<number>();
    for (const at of open) {
      if (pattern[at] === '#') next.add(at);
      else if (at < pattern.length && (pattern[at] === '*' || pattern[at] === word)) next.add(at + 1);
    }
    open = afterHashes(pattern, next);
  }
  return open.has(pattern.length);
}

/** A `#` may match nothing: adds the positions after it. */
function afterHashes(pattern: readonly string[], positions: Set<number>): Set<number> {
  for (const at of positions) {
    if (pattern[at] === '#') positions.add(at + 1);
  }
  return positions;
}
