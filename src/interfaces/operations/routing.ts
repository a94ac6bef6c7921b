// Operations on routing by outcomes: show the comparison, and choose whether it is used.
import { z } from 'zod';
import { name } from '../../base/names.js';
import { pageByKey, pageQuery } from '../../base/paging.js';
import { gives, page, takes } from '../../base/validation/named-schemas.js';
import { routing, routingMode } from '../../modules/automation/autonomy/routing/contract.js';
import { readRouting, routingKey, setRouting } from '../../modules/automation/autonomy/routing/manage.js';
import { operation, storeQuery } from './operation.js';

const listRouting = storeQuery({
  id: 'listRouting',
  path: 'GET /api/v1/autonomy/routing',
  command: 'autonomy routing',
  role: 'viewer',
  summary: 'How agents chosen by earlier outcomes compare with those of the smallest load',
  description: 'For each capability of which tasks were submitted with the route `least-connections`.',
  input: z.strictObject(pageQuery),
  output: page('RoutingPage', gives('Routing', routing)),
  answer: 'A page of comparisons, in the order of their capabilities.',
  run: async ({ routing: store }, at) => pageByKey('routing', await readRouting(store), routingKey, at),
});

const setRoutingMode = operation({
  id: 'setRouting',
  path: 'PUT /api/v1/autonomy/routing/{capability}',
  command: 'autonomy route',
  role: 'operator',
  summary: 'Choose whether tasks of a capability go to the agents that did them best',
  params: z.strictObject({ capability: name.meta({ description: 'The capability.' }) }),
  input: takes(
    'RoutingMode',
    z.strictObject({
      mode: routingMode.meta({
        description:
          'auto: where that proved better, the default; shadow: it is only compared; off: nothing is compared either.',
      }),
    }),
  ),
  answer: 'The mode is set. Managers follow it within five seconds.',
  changes: ({ capability, mode }) => ({ action: 'autonomy.route', object: capability, details: { mode } }),
  run: ({ client, actor }, { capability, mode }) => setRouting(client.instance, capability, mode, actor),
});

export const operations = [listRouting, setRoutingMode];
