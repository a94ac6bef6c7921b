// ioredis connectors that handle every socket error. ioredis handles only one error per socket, but over TLS Node may
// emit a second, such as a server alert after the client has given up. An unhandled error would terminate the process.
// They also send each server's host name by SNI, which ioredis omits, and by which a proxy selects the server.

import { isIP } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { SentinelConnector } from 'ioredis';
import { StandaloneConnector } from 'ioredis/built/connectors/index.js';

type Emit = Parameters<StandaloneConnector['connect']>[0];
type Stream = Awaited<ReturnType<StandaloneConnector['connect']>>;

type Options = ConstructorParameters<typeof StandaloneConnector>[0];
type Place = { readonly host?: string | undefined };

/** SNI does not allow IP addresses. */
const serverNameOf = ({ host }: Place): { servername?: string } =>
  host === undefined || isIP(host) !== 0 ? {} : { servername: host };

export class DirectConnector extends StandaloneConnector {
  /** In a cluster, its host changes between connections. */
  readonly #shared: Options;

  constructor(options: Options) {
    super(options);
    this.#shared = options;
  }

  override async connect(emit: Emit): Promise<Stream> {
    const tls = this.#shared.tls as ConnectionOptions | undefined;
    if (tls) this.options = { ...this.#shared, tls: { ...serverNameOf(this.#shared as Place), ...tls } };
    return destroyedByErrors(await super.connect(emit));
  }
}

/** The private methods with which SentinelConnector connects to a Sentinel, and asks it for the primary. */
interface Internals {
  connectToSentinel(endpoint: object, options?: object): unknown;
  resolveMaster(sentinel: object): Promise<Place | null>;
}

export class SentinelsConnector extends SentinelConnector {
  constructor(options: ConstructorParameters<typeof SentinelConnector>[0]) {
    super(options);
    const internals = this as unknown as Internals;
    const connectToSentinel = internals.connectToSentinel.bind(this);
    internals.connectToSentinel = (endpoint, more) =>
      connectToSentinel(endpoint, { ...more, Connector: DirectConnector });
    const resolveMaster = internals.resolveMaster.bind(this);
    internals.resolveMaster = async (sentinel) => {
      const primary = await resolveMaster(sentinel);
      return primary && { ...primary, ...serverNameOf(primary) };
    };
  }

  override async connect(emit: Emit): Promise<Stream> {
    return destroyedByErrors(await super.connect(emit));
  }
}

function destroyedByErrors(stream: Stream): Stream {
  return stream.on('error', () => stream.destroy());
}
