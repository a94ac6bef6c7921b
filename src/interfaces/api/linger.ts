// Closes a connection gently after refusing a request whose body is still arriving. Many clients read the response only
// after sending the whole body. A closed socket would reset the connection, and they would retry instead of seeing the error.
import type { Socket } from 'node:net';
import type { Clock } from '../../base/time/clock.js';

const LINGER_MS = 5000;

/** Node calls destroySoon() after the last response of a connection, and discards the rest of the body until then. */
export function linger(socket: Socket, clock: Clock): void {
  socket.destroySoon = () => {
    socket.end();
    const cancel = clock.after(LINGER_MS, () => socket.destroy());
    socket.once('close', cancel);
  };
}
