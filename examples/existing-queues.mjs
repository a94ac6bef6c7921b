// Triggers that read the queues of Celery, MassTransit and CloudEvents publishers. Needs an operator's login.
import { connect } from 'muster';

const client = await connect();

// Celery: the body is [args, kwargs, options], and the headers have the task's id and name.
await client.triggers.set({
  name: 'celery',
  when: { queue: 'celery', id: '${delivery.headers.id}' },
  task: {
    capability: 'summarize',
    parameters: { task: '${delivery.headers.task}', args: '${event.0}', kwargs: '${event.1}' },
    budget: { usd: 1 },
  },
});

// MassTransit: the body is an envelope around the message.
await client.triggers.set({
  name: 'masstransit',
  when: {
    queue: 'submit-order',
    id: '${event.messageId}',
    match: { messageType: 'urn:message:Shop:SubmitOrder' },
    unmatched: 'drop',
  },
  task: { capability: 'fulfil', parameters: '${event.message}', order_key: 'customer:${event.message.customerId}' },
});

// CloudEvents: the attributes are headers in binary mode, and fields of the body in structured mode.
await client.triggers.set({
  name: 'cloudevents',
  when: {
    queue: 'tickets',
    id: '${delivery.headers.cloudEvents_source ?? event.source} ${delivery.headers.cloudEvents_id ?? event.id}',
  },
  task: {
    capability: 'triage',
    parameters: { type: '${delivery.headers.cloudEvents_type ?? event.type}', data: '${event.data ?? event}' },
  },
});

const delivery = { headers: { id: 'a1', task: 'reports.summarize' } };
const plan = await client.triggers.test('celery', { event: [[7], { language: 'en' }, {}], delivery });
console.log(JSON.stringify(plan.task.parameters));
await client.close();
