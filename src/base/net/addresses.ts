// Validates user-supplied addresses that Muster connects to, such as callback URLs. By default this machine, private
// networks and cloud metadata are blocked. The check applies to the address actually connected to, so DNS rebinding
// cannot bypass it.
import { lookup as resolve } from 'node:dns';
import { BlockList, isIP, type LookupFunction } from 'node:net';
import { networkInterfaces } from 'node:os';
import { Forbidden } from '../errors/http-errors.js';

const SELF = new BlockList();
SELF.addSubnet('127.0.0.0', 8);
SELF.addAddress('::1', 'ipv6');

/** Never allowed: link-local (clouds serve credentials there), unassigned, and multicast addresses. */
const NEVER = new BlockList();
for (const [net, bits] of [
  ['0.0.0.0', 8],
  ['169.254.0.0', 16],
  ['100.100.100.200', 32],
  ['192.0.0.192', 32],
  ['224.0.0.0', 4],
  ['240.0.0.0', 4],
] as const)
  NEVER.addSubnet(net, bits);
for (const [net, bits] of [
  ['::', 128],
  ['fe80::', 10],
  ['ff00::', 8],
  ['fd00:ec2::254', 128],
] as const)
  NEVER.addSubnet(net, bits, 'ipv6');

/** Private networks, which an external caller must not reach through Muster. */
const INTERNAL = new BlockList();
for (const [net, bits] of [
  ['10.0.0.0', 8],
  ['172.16.0.0', 12],
  ['192.168.0.0', 16],
  ['100.64.0.0', 10],
  // Azure's platform services, reachable from each of its virtual machines.
  ['168.63.129.16', 32],
] as const)
  INTERNAL.addSubnet(net, bits);
for (const [net, bits] of [
  ['fc00::', 7],
  // Site-local addresses, deprecated in favour of fc00::/7.
  ['fec0::', 10],
  // NAT64 with local rules (RFC 8215): the IPv4 address it translates to cannot be known here.
  ['64:ff9b:1::', 48],
] as const)
  INTERNAL.addSubnet(net, bits, 'ipv6');

export interface AddressRules {
  /** The setting that lists the allowed hosts and networks; named in the refusal. */
  readonly setting: string;
  /** Unless `hosts` and `nets` are both empty, only these may be connected to, whatever they resolve to. */
  readonly hosts: ReadonlySet<string>;
  /** Networks, by CIDR notation in the same setting. */
  readonly nets: BlockList;
  /** Whether this machine is allowed. True if the API listens only on loopback, since its callers are already local. */
  readonly self: boolean;
}

/** `named`: hosts and networks separated by commas, as in the setting. */
export function addressRules(setting: string, named: string, self: boolean): AddressRules {
  const all = named.split(',').flatMap((one) => one.trim().toLowerCase() || []);
  const nets = new BlockList();
  for (const one of all) {
    const [net = '', bits] = one.split('/');
    if (bits !== undefined) nets.addSubnet(net, Number(bits), isIP(net) === 6 ? 'ipv6' : 'ipv4');
  }
  return { setting, hosts: new Set(all.filter((one) => !one.includes('/'))), nets, self };
}

/** Why an address may not be connected to; undefined if it may. */
export function addressProblem(address: string, { setting, self, nets, hosts }: AddressRules): string | undefined {
  const plain = plainAddress(address);
  if (isIn(nets, plain)) return undefined;
  if (hosts.size > 0 || nets.rules.length > 0) return `it is not in ${setting}`;
  const ends = [plain, ...tunnelTargets(plain)];
  const within = (list: BlockList): boolean => ends.some((end) => isIn(list, end));
  if (within(NEVER)) return 'it is a link-local, metadata or multicast address';
  if (self) return undefined;
  if (within(SELF) || ends.some(isOurs)) return 'it is this machine itself';
  return within(INTERNAL) ? 'it is an address of an internal network' : undefined;
}

const isIn = (list: BlockList, plain: string): boolean => list.check(plain, isIP(plain) === 6 ? 'ipv6' : 'ipv4');

/** The IPv4 address where an IPv6 address only wraps one; otherwise the address in its shortest form. */
function plainAddress(address: string): string {
  const bare = address.replace(/%.*$/, '');
  if (isIP(bare) !== 6) return bare;
  const short = new URL(`http://[${bare}]/`).hostname.slice(1, -1);
  const groups = groupsOf(short);
  const isWritten = short !== '::1' && short !== '::' && IPV4_PREFIXES.has(groups.slice(0, 6).join(':'));
  return isWritten ? ipv4(groups[6]!, groups[7]!) : short;
}

/** Prefixes of IPv6 addresses that wrap an IPv4 address: compatible, mapped, translated, and NAT64's well-known one. */
const IPV4_PREFIXES = new Set(
  ['::', '::ffff:0:0', '::ffff:0:0:0', '64:ff9b::'].map((net) => groupsOf(net).slice(0, 6).join(':')),
);

/** The IPv4 addresses to which an IPv6 tunnel address leads: they are checked too. */
function tunnelTargets(plain: string): string[] {
  if (isIP(plain) !== 6) return [];
  const [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, h = 0] = groupsOf(plain);
  const ends: string[] = [];
  if (a === 0x2002) ends.push(ipv4(b, c)); // 6to4
  if (a === 0x2001 && b === 0) ends.push(ipv4(c, d), ipv4(g ^ 0xffff, h ^ 0xffff)); // Teredo: server, and client with inverted bits
  if ((e & 0xfdff) === 0 && f === 0x5efe) ends.push(ipv4(g, h)); // ISATAP
  if (a === 0x64 && b === 0xff9b && c === 1) ends.push(ipv4(g, h)); // NAT64 with a local prefix, in its usual layout
  return ends;
}

/** The eight 16-bit groups of an IPv6 address as URLs write it. */
function groupsOf(short: string): number[] {
  const [left = [], right = []] = short
    .split('::')
    .map((side) => side.split(':').flatMap((group) => (group === '' ? [] : Number.parseInt(group, 16))));
  return [...left, ...Array<number>(8 - left.length - right.length).fill(0), ...right];
}

const ipv4 = (high: number, low: number): string => [high >> 8, high & 255, low >> 8, low & 255].join('.');

/** Whether an address belongs to this machine. Read each time, since interfaces come and go. */
function isOurs(plain: string): boolean {
  return Object.values(networkInterfaces()).some((of) => of?.some(({ address }) => plainAddress(address) === plain));
}

/**
 * What is wrong with a user-supplied URL, as far as can be determined without resolving its host. Undefined if nothing.
 */
export function urlProblem(text: string, rules: AddressRules): string | undefined {
  if (!URL.canParse(text)) return 'it is not a URL';
  const { protocol, hostname, username, password } = new URL(text);
  if (protocol !== 'http:' && protocol !== 'https:') return 'it is not http or https';
  if (username !== '' || password !== '') return 'it contains credentials, which would appear in logs';
  const bare = hostname.replace(/^\[|\]$/g, '');
  if (rules.hosts.has(hostname) || rules.hosts.has(bare)) return undefined;
  if (isIP(bare) !== 0) return addressProblem(bare, rules);
  // The name may resolve to an allowed network: guardedLookup() checks that.
  if (rules.nets.rules.length > 0) return undefined;
  if (rules.hosts.size > 0) return `its host is not in ${rules.setting}`;
  return bare === 'localhost' && !rules.self ? 'it is this machine itself' : undefined;
}

/**
 * The `lookup` of a socket: resolves like Node, but fails with FORBIDDEN if one of the addresses may not be connected
 * to.
 */
export function guardedLookup(rules: AddressRules): LookupFunction {
  return (hostname, options, done) => {
    resolve(hostname, { ...options, all: true }, (error, found) => {
      if (error !== null) return done(error, '', 4);
      const refused = rules.hosts.has(hostname)
        ? undefined
        : found.find(({ address }) => addressProblem(address, rules) !== undefined);
      if (refused !== undefined)
        return done(
          Forbidden(`Connecting to ${hostname}`, `${addressProblem(refused.address, rules)} (${refused.address})`),
          '',
          4,
        );
      if (options.all === true) return done(null, found);
      return done(null, found[0]!.address, found[0]!.family);
    });
  };
}

/** The rules for callbacks and other outgoing calls. `isLocal` allows loopback and private addresses by default. */
export const callbackRules = (config: { readonly MUSTER_CALLBACK_HOSTS: string }, isLocal: boolean): AddressRules =>
  addressRules('MUSTER_CALLBACK_HOSTS', config.MUSTER_CALLBACK_HOSTS, isLocal);
