// Classifies RabbitMQ's reasons for closing a connection. Not in unreachable.ts, all of which would then be bundled with
// `muster/client`.

/** Whether RabbitMQ refused a connection or a channel because a user, virtual host, node or connection has too many. */
export const isBrokerLimit = (why: string): boolean => /connection limit|number of channels opened/.test(why);

/** Whether RabbitMQ closed a connection because one of its own processes crashed. */
export const isBrokerFault = (why: string): boolean => why.startsWith('INTERNAL_ERROR');
