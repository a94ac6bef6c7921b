// The journal's hash chain. Each entry contains the hash of its predecessor, so changing, removing, inserting or moving
// an entry breaks the chain. Anyone with write access to Redis can forge an entire chain; anchors stored elsewhere
// reveal that.
import { createHash } from 'node:crypto';
import { z } from 'zod';
import type { JournalEntry, NewJournalEntry } from './store.js';

/** The previous hash in the first entry. */
export const GENESIS = '0'.repeat(64);

/** An entry as stored: its JSON, and the SHA-256 of that JSON. */
export interface Link {
  /** The id in the stream. */
  readonly id: string;
  readonly text: string;
  readonly hash: string | undefined;
  /** For a decision: the JSON of its reason and details. `text` contains its SHA-256 as `digest`. */
  readonly content?: string | undefined;
  /** A decision whose neighbours were trimmed, so that it can be checked only against its own hash and an anchor. */
  readonly isKept?: boolean;
}
export interface Head {
  readonly n: number;
  readonly hash: string;
}

export interface Sealed {
  readonly text: string;
  readonly hash: string;
  readonly content?: string | undefined;
}

/** Receives the number of entries read so far, and the total at the start. */
export type OnProgress = (read: number, of: number) => void;

/** A journal whose entries are stored as a chain. */
export interface Chain {
  head(): Promise<Head | undefined>;
  /** The stored entries, oldest first. */
  links(onProgress?: OnProgress): AsyncIterable<Link>;
  /** Verifies the chain, and reports the first invalid entry. `anchors`: heads that were stored elsewhere. */
  verify(anchors?: readonly Head[], onProgress?: OnProgress): Promise<Verdict>;
  /** For a journal that copies the stream in Redis: erases the copies of the decisions that `owns` accepts. */
  eraseCopies?(tenant: string, owns: (entry: JournalEntry) => Promise<boolean>): Promise<void>;
}

export function seal(head: Head | undefined, at: string, entry: NewJournalEntry, digest?: string): Sealed {
  const text = JSON.stringify({ n: (head?.n ?? 0) + 1, prev: head?.hash ?? GENESIS, at, entry, digest });
  return { text, hash: hashOf(text) };
}

/**
 * Seals an entry that contains a customer's data. The chain covers only a digest of that content, so no hash changes if
 * the content is erased. `salt` is unique and secret, so that the digest does not confirm a guess.
 */
export function sealErasable(head: Head | undefined, at: string, entry: NewJournalEntry, salt: string): Sealed {
  const { reason, details, ...rest } = entry;
  const content = JSON.stringify({ salt, reason, details });
  return { ...seal(head, at, rest, hashOf(content)), content };
}

/** Seals an entry of another chain. One that does not match its hash becomes a placeholder. */
export function reseal(head: Head | undefined, link: Link): Sealed {
  const isIntact = problemOf(link) === undefined;
  const { id: _, at, ...entry } = toEntry(isIntact ? link : { ...link, text: '' });
  const salt = isIntact ? saltOf(link) : undefined;
  return salt === undefined ? seal(head, at, entry) : sealErasable(head, at, entry, salt);
}

export const saltOf = ({ content = '' }: Link): string | undefined => /^\{"salt":"(\w{1,64})"/.exec(content)?.[1];

/** The action of the entries that record the erasure of a tenant, which is their object. */
export const ERASE_ACTION = 'tenant.erase';
/** Likewise for the erasure of trees. */
export const ERASE_WORK_ACTION = 'work.erase';
const ERASED = /^\{"source":"([0-9a-f]{64})","erased":("[^"]+")\}$/;

export const isErasable = (link: Link): boolean => saltOf(link) !== undefined;

/** What replaces the content of a decision. The salt is erased too, and its digest still identifies the decision. */
export const erasedContent = (link: Link, tenant: string): string =>
  JSON.stringify({ source: hashOf(saltOf(link)!), erased: tenant });

/** undefined: the entry is not erased. `tenant` is JSON. */
export function erasureOf({ content = '' }: Link): { readonly source: string; readonly tenant: string } | undefined {
  const [, source, tenant] = ERASED.exec(content) ?? [];
  return source === undefined ? undefined : { source, tenant: tenant! };
}

const erasable = z.object({
  reason: z.string().exactOptional(),
  details: z.record(z.string(), z.unknown()).exactOptional(),
});
const stored = z.object({
  at: z.string(),
  entry: erasable.extend({ actor: z.string(), action: z.string(), object: z.string(), outcome: z.string() }),
});
const DAMAGED = "the entry is damaged; 'muster audit verify' finds the first damaged entry";

/** A damaged entry is returned as a placeholder, so that it does not hide the others. */
export function toEntry({ id, text, content = '{}' }: Link): JournalEntry {
  try {
    const { at, entry } = stored.parse(JSON.parse(text));
    if (ERASED.test(content)) return { id, at, ...entry, details: { erased: true } };
    return { id, at, ...entry, ...erasable.parse(JSON.parse(content)) };
  } catch {
    const at = new Date(Number(id.split('-', 1)[0])).toISOString();
    return { id, at, actor: '?', action: 'journal.damaged', object: id, outcome: DAMAGED };
  }
}

/** Orders the ids of entries, which have the form '<ms>-<sequence>'. */
export function compareIds(id: string, other: string): number {
  const [ms = 0, sequence = 0] = id.split('-').map(Number);
  const [otherMs = 0, otherSequence = 0] = other.split('-').map(Number);
  return ms - otherMs || sequence - otherSequence;
}

/** Checks an entry without regard to its neighbours. */
function problemOf({ text, hash, content }: Link, place = readPlace(text)): string | undefined {
  if (hash === undefined || hashOf(text) !== hash) return 'its content does not match its hash';
  if (place === undefined) return 'it cannot be read';
  // ChainWalk checks that the erasure is recorded.
  if (place.digest !== undefined && ERASED.test(content ?? '')) return undefined;
  if (place.digest !== (content === undefined ? undefined : hashOf(content)))
    return 'its details do not match their digest';
  return undefined;
}

export function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex');
}

export interface Verdict {
  readonly whole: boolean;
  /** The number of checked entries, and the numbers of the first and the last. */
  readonly entries: number;
  readonly first?: number;
  readonly last?: number;
  readonly head?: Head;
  /** The number of matching anchors, and of anchors whose entries have been trimmed. */
  readonly anchored: number;
  readonly forgotten: number;
  readonly broken?: { readonly n: number; readonly id?: string; readonly why: string };
}

type Broken = NonNullable<Verdict['broken']>;

/** Verifies entries in stream order, and stops at the first invalid one. */
export class ChainWalk {
  readonly #head: Head | undefined;
  readonly #anchors: ReadonlyMap<number, string>;
  #entries = 0;
  #first: number | undefined;
  #last: Head | undefined;
  #anchored = 0;
  #keptAnchored = 0;
  #broken: Broken | undefined;
  /** By the JSON of a tenant: its first erased entry, or null once an entry has recorded its erasure. */
  readonly #erasures = new Map<string, Broken | null>();

  /** `head`: the last entry when verification started. Later entries may follow it. */
  constructor(head: Head | undefined, anchors: readonly Head[] = []) {
    this.#head = head;
    this.#anchors = new Map(anchors.map(({ n, hash }) => [n, hash]));
  }

  async follow(links: AsyncIterable<Link>): Promise<void> {
    for await (const link of links) {
      this.#step(link);
      if (this.#broken !== undefined) return;
    }
  }

  #step(link: Link): void {
    this.#entries += 1;
    const place = readPlace(link.text);
    const expected = (this.#last?.n ?? (place?.n ?? 1) - 1) + 1;
    const why = this.#problemWith(link, place, expected);
    if (why !== undefined) {
      this.#broken = { n: expected, id: link.id, why };
      return;
    }
    this.#followErasures(link, expected);
    if (this.#anchors.has(expected)) this.#anchored += 1;
    if (link.isKept && this.#last === undefined) {
      this.#keptAnchored = this.#anchored;
      return;
    }
    this.#first ??= expected;
    this.#last = { n: expected, hash: link.hash! };
  }

  /** Otherwise anyone could remove the details of a decision unnoticed. A kept decision outlives that record. */
  #followErasures(link: Link, n: number): void {
    const tenant = erasureOf(link)?.tenant;
    if (tenant !== undefined && !link.isKept && !this.#erasures.has(tenant))
      this.#erasures.set(tenant, { n, id: link.id, why: 'its details were erased, but no entry records that erasure' });
    if (!link.text.includes('.erase')) return;
    const { action, object } = toEntry(link);
    if (action === ERASE_ACTION || action === ERASE_WORK_ACTION) this.#erasures.set(JSON.stringify(object), null);
  }

  #problemWith(link: Link, place: Place | undefined, expected: number): string | undefined {
    const problem = problemOf(link, place);
    if (problem !== undefined || place === undefined) return problem;
    const { hash } = link;
    const { n, prev } = place;
    if (n > expected) return `it is missing: entry ${n} is in its place`;
    if (n < expected) return `entry ${n} is in its place`;
    const before = this.#last?.hash ?? (n === 1 ? GENESIS : prev);
    if (prev !== before) return 'it does not contain the hash of the previous entry';
    if ((this.#anchors.get(n) ?? hash) !== hash) return 'its hash does not match the anchor';
    if (n === this.#head?.n && this.#head.hash !== hash) return 'its hash does not match the head of the chain';
    return undefined;
  }

  /** `trimmed`: the entries up to this number are not expected. */
  end(trimmed: number): Verdict {
    const last = this.#last?.n ?? trimmed;
    const anchors = [...this.#anchors.keys()];
    this.#broken ??= this.#checkEnds(last, trimmed, Math.max(0, ...anchors));
    this.#broken ??= [...this.#erasures.values()].find((unrecorded) => unrecorded !== null);
    return {
      whole: this.#broken === undefined,
      entries: this.#entries,
      first: this.#first,
      ...(this.#last === undefined ? {} : { last, head: this.#last }),
      anchored: this.#anchored,
      forgotten: anchors.filter((n) => n < (this.#first ?? trimmed + 1)).length - this.#keptAnchored,
      broken: this.#broken,
    };
  }

  #checkEnds(last: number, trimmed: number, anchored: number): Broken | undefined {
    if ((this.#first ?? 1) > trimmed + 1)
      return {
        n: this.#first! - 1,
        why: `it and all earlier entries are missing: the oldest entry is ${this.#first}, but the journal is not full`,
      };
    if (this.#head === undefined && last > 0) return { n: last, why: 'the head of the chain is missing' };
    if ((this.#head?.n ?? 0) > last)
      return { n: last + 1, why: `it is missing: the head of the chain is ${this.#head!.n}` };
    if (anchored > last) return { n: last + 1, why: `it is missing: there is an anchor for ${anchored}` };
    return undefined;
  }
}

/** The position in the chain that an entry claims. */
interface Place {
  readonly n: number;
  readonly prev: string;
  readonly digest?: string | undefined;
}

/** undefined: the entry is damaged. */
export function readPlace(text: string): Place | undefined {
  try {
    const { n, prev, digest } = JSON.parse(text) as Partial<Place>;
    return typeof n === 'number' && Number.isSafeInteger(n) && typeof prev === 'string'
      ? { n, prev, digest }
      : undefined;
  } catch {
    return undefined;
  }
}
