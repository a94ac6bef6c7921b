// Submits and serves tasks with Spring AMQP, as docs/integrations/protocol.md specifies. Set AMQP_URL, and run:
//
//   mvn enforcer:enforce dependency:copy-dependencies
//   java -cp 'target/dependency/*' Main.java serve AGENT_ID CAPABILITY
//   java -cp 'target/dependency/*' Main.java publish ID CAPABILITY TEXT
import com.rabbitmq.client.Channel;
import org.springframework.amqp.AmqpException;
import org.springframework.amqp.core.AcknowledgeMode;
import org.springframework.amqp.core.AmqpMessageReturnedException;
import org.springframework.amqp.core.Message;
import org.springframework.amqp.rabbit.connection.CachingConnectionFactory;
import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.amqp.rabbit.listener.SimpleMessageListenerContainer;
import org.springframework.amqp.rabbit.listener.api.ChannelAwareMessageListener;
import org.springframework.amqp.support.converter.JacksonJsonMessageConverter;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

static final String PREFIX = System.getenv().getOrDefault("MUSTER_PREFIX", "muster");
static final CachingConnectionFactory BROKER = new CachingConnectionFactory(URI.create(System.getenv("AMQP_URL")));
static final RabbitTemplate RABBIT = new RabbitTemplate(BROKER);

static Object handle(JsonNode parameters) {
  var text = parameters.path("text").asString();
  if (text.isEmpty()) throw new IllegalArgumentException("there is no text");
  return Map.of("text", text.toUpperCase());
}

void main(String[] args) throws InterruptedException {
  RABBIT.setMessageConverter(new JacksonJsonMessageConverter());
  RABBIT.setReplyTimeout(10_000);
  RABBIT.addBeforePublishPostProcessors(message -> {
    message.getMessageProperties().setUserId(BROKER.getUsername());
    // Spring's default priority of 0 would put the message behind all others on RabbitMQ 4.3.
    message.getMessageProperties().setPriority(null);
    return message;
  });
  if (args[0].equals("serve")) new Agent(args[1], args[2], ConcurrentHashMap.newKeySet()).serve();
  else publish(args[1], args[2], args[3]);
}

/** Spring's messages are persistent. The response takes the place of a confirm: it proves that the run is stored. */
static void publish(String id, String capability, String text) {
  BROKER.setPublisherReturns(true);
  RABBIT.setMandatory(true);
  var task = Map.of("capability", capability, "parameters", Map.of("text", text));
  var response = call("submit", "run", Map.of("id", id, "tasks", List.of(task)));
  response.path("tasks").forEach(taskId -> IO.println(taskId.asString()));
  System.exit(response.has("error") ? 1 : 0);
}

/** Repeats a message until a manager responds. */
static JsonNode call(String exchange, String key, Map<String, ?> body) {
  while (true) {
    try {
      var reply = RABBIT.convertSendAndReceive(PREFIX + "." + exchange, key, body);
      if (reply == null) continue;
      JsonNode response = JsonMapper.shared().valueToTree(reply);
      if (response.has("error")) System.err.println(response.get("error"));
      return response;
    } catch (AmqpMessageReturnedException returned) {
      System.err.println("RabbitMQ returned the run: no queue accepts it");
      System.exit(1);
    } catch (AmqpException error) {
      System.err.println(error);
      LockSupport.parkNanos(1_000_000_000);
    }
  }
}

record Agent(String id, String capability, Set<String> holding) {
  void serve() throws InterruptedException {
    var heartbeatMs = (long) (register().required("heartbeat_seconds").asDouble() * 1000);
    var container = new SimpleMessageListenerContainer(BROKER);
    container.addQueueNames(PREFIX + ".inbox." + id);
    for (var priority = 0; priority < 4; priority++) container.addQueueNames(PREFIX + ".task." + capability + ".p" + priority);
    container.setPrefetchCount(1);
    container.setAcknowledgeMode(AcknowledgeMode.MANUAL);
    container.setShutdownTimeout(600_000);
    container.setMessageListener((ChannelAwareMessageListener) this::take);
    container.start();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      container.stop();
      report("agent.leave", Map.of());
    }));
    IO.println("ready");
    while (true) {
      Thread.sleep(heartbeatMs);
      report("agent.heartbeat", Map.of("holding", holding));
    }
  }

  JsonNode register() {
    var offer = Map.of("name", capability, "parameters", Map.of("text", "str"));
    var card = Map.of("agent_id", id, "agent_name", id, "asks_to_start", true, "capabilities", List.of(offer));
    return report("agent.register", Map.of("agent", card));
  }

  void take(Message message, Channel channel) throws IOException {
    var properties = message.getMessageProperties();
    var headers = new HashMap<String, String>();
    properties.getHeaders().forEach((name, value) -> headers.put(name, String.valueOf(value)));
    var delivery = new HashMap<String, Object>();
    delivery.put("nonce", UUID.randomUUID());
    delivery.put("body", new String(message.getBody(), StandardCharsets.UTF_8));
    delivery.put("routing_key", properties.getReceivedRoutingKey());
    delivery.put("redelivered", properties.getRedelivered());
    delivery.put("message_id", properties.getMessageId());
    delivery.put("app_id", properties.getAppId());
    delivery.put("content_type", properties.getContentType());
    delivery.put("expiration", properties.getExpiration());
    delivery.put("reply_to", properties.getReplyTo());
    delivery.put("correlation_id", properties.getCorrelationId());
    delivery.put("user_id", properties.getReceivedUserId());
    delivery.put("headers", headers);
    var response = report("task.started", Map.of("delivery", delivery));
    channel.basicAck(properties.getDeliveryTag(), false);
    if (response.get("status").asString().equals("accepted")) run(response.get("task"));
  }

  void run(JsonNode task) {
    var taskId = task.get("id").asString();
    var fields = new HashMap<String, Object>(Map.of("task_id", taskId, "attempt", task.get("attempt")));
    holding.add(taskId);
    try {
      fields.put("output", handle(task.get("parameters")));
    } catch (RuntimeException error) {
      fields.put("error", Map.of("code", error.getClass().getSimpleName(), "message", error.toString()));
    }
    report(fields.containsKey("error") ? "task.failed" : "task.completed", fields);
    holding.remove(taskId);
  }

  JsonNode report(String type, Map<String, ?> fields) {
    var body = new HashMap<String, Object>(fields);
    body.putAll(Map.of("type", type, "agent_id", id));
    while (true) {
      var response = call("result", type, body);
      if (!response.at("/error/code").asString("").equals("AGENT_NOT_FOUND")) return response;
      register();
    }
  }
}
