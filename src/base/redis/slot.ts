// A Redis Cluster hashes keys to 16,384 slots. Scripts need all keys of a partition in one slot, so in a cluster the
// key names begin with the hash tag {prefix} instead of the bare prefix.

// The package has no types.
const keySlot: (key: Buffer) => number = require('cluster-key-slot');

const SLOTS = 16_384;

/** The key prefix in a cluster. MUSTER_PREFIX cannot contain braces. */
export const taggedPrefix = (prefix: string): string => `{${prefix}}`;

/**
 * A key that never exists, which every script declares in a cluster. A node that does not own the slot, or is migrating
 * it, then rejects the script up front instead of failing halfway at the first missing key. Undefined outside a
 * cluster.
 */
export const slotKey = (prefix: unknown): string | undefined =>
  typeof prefix === 'string' && prefix.startsWith('{') ? `${prefix}:slot` : undefined;

/** The maximum distance of a partition's slot from its ideal position: 1% of all slots. */
const MAX_SLOT_DISTANCE = 164;

/**
 * The key prefix of a partition. The partitions' slots are spaced evenly, so that they land on different nodes: the
 * second is half the slot range from the first, the next two fall between those, and so on.
 */
export function partitionPrefix(prefix: string, partition: number): string {
  if (partition === 0) return prefix;
  const fraction =
    Number.parseInt([...partition.toString(2)].reverse().join(''), 2) / 2 ** partition.toString(2).length;
  const wanted = slotOf(prefix) + fraction * SLOTS;
  for (let n = 0; ; n++) {
    const found = `${prefix}/${partition}-${n}`;
    const distance = (slotOf(found) - wanted + 2 * SLOTS) % SLOTS;
    if (Math.min(distance, SLOTS - distance) < MAX_SLOT_DISTANCE) return found;
  }
}

/** The slot of a hash tag, which has no braces. */
export const slotOf = (tag: string): number => keySlot(Buffer.from(tag));
