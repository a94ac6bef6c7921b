// The client of RabbitMQ's management API, with a server that fails.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { openManagement } from '../../../../src/modules/tenancy/server-users/management.js';

it('reports a response that breaks off as a failure of the management API', async () => {
  await using server = createServer((_, response) => response.write('[', () => response.socket!.end()));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const management = openManagement(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  await expect(management.get('/policies')).rejects.toMatchObject({ code: 'MANAGEMENT_FAILED' });
});
