// The Redis channels by which a process registers what it reads and writes.
import { key } from '../../base/redis/keys.js';

export const formatKeys = {
  // Named like `instance`, so that existing Redis users may subscribe to it.
  formatChannel: key(
    (format: number, instance: string) => `instance:#format:${format}:${instance}`,
    'channel per instance and format; no messages. The subscription registers a stored format that the process reads',
  ),
  versionChannel: key(
    (version: string, instance: string) => `instance:#version:${version}:${instance}`,
    'channel per instance; no messages. The subscription records the version of Muster that the process runs',
  ),
};
