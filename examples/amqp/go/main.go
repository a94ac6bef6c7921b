// Publishes and serves tasks over AMQP, as docs/integrations/protocol.md specifies. Set AMQP_URL, and run:
//
//	go run . serve AGENT_ID CAPABILITY
//	go run . publish ID CAPABILITY TEXT
//
// The program exits if it loses its connection, so run it under a supervisor.
package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const directReply = "amq.rabbitmq.reply-to"

var (
	url    = os.Getenv("AMQP_URL")
	prefix = cmp.Or(os.Getenv("MUSTER_PREFIX"), "muster")
)

type object = map[string]any

type task struct {
	ID         string
	Attempt    int
	Parameters struct{ Text string }
}

type response struct {
	Status           string
	Task             task
	Error            struct{ Code, Message string }
	HeartbeatSeconds float64 `json:"heartbeat_seconds"`
}

func handle(t task) (any, error) {
	if t.Parameters.Text == "" {
		return nil, errors.New("there is no text")
	}
	return object{"text": strings.ToUpper(t.Parameters.Text)}, nil
}

func main() {
	connection := must(amqp.Dial(url))
	defer connection.Close()
	switch args := os.Args[1:]; {
	case len(args) == 4 && args[0] == "publish":
		publish(must(connection.Channel()), args[1], args[2], args[3])
	case len(args) == 3 && args[0] == "serve":
		(&agent{connection: connection, id: args[1], capability: args[2]}).serve()
	default:
		log.Fatal("usage: serve AGENT_ID CAPABILITY | publish ID CAPABILITY TEXT")
	}
}

func publish(channel *amqp.Channel, id, capability, text string) {
	check(channel.Confirm(false))
	returns := channel.NotifyReturn(make(chan amqp.Return, 1))
	body := must(json.Marshal(object{"capability": capability, "parameters": object{"text": text}}))
	message := amqp.Publishing{MessageId: id, DeliveryMode: amqp.Persistent, Body: body}
	if !must(channel.PublishWithDeferredConfirm(prefix+".task", "task."+capability+".p2", true, false, message)).Wait() {
		log.Fatal("RabbitMQ refused the task")
	}
	// RabbitMQ also confirms a mandatory message that it cannot route, but returns it first.
	if len(returns) > 0 {
		log.Fatal("RabbitMQ returned the task: no queue accepts it")
	}
	fmt.Println(id)
}

type agent struct {
	connection     *amqp.Connection
	id, capability string
	holding        atomic.Value // []string: the tasks that are running
}

func (a *agent) serve() {
	stopping, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	a.holding.Store([]string{})
	heartbeats := time.NewTicker(a.register())
	go func() {
		for range heartbeats.C {
			a.report("agent.heartbeat", object{"holding": a.holding.Load()})
		}
	}()
	channel := must(a.connection.Channel())
	fmt.Println("ready")
	for stopping.Err() == nil {
		if !a.takeMostUrgent(channel) {
			time.Sleep(100 * time.Millisecond)
		}
	}
	heartbeats.Stop()
	a.report("agent.leave", object{})
}

// register returns the interval of heartbeats.
func (a *agent) register() time.Duration {
	offer := object{"name": a.capability, "parameters": object{"text": "str"}}
	card := object{"agent_id": a.id, "agent_name": a.id, "asks_to_start": true, "capabilities": []object{offer}}
	seconds := a.report("agent.register", object{"agent": card}).HeartbeatSeconds
	if seconds == 0 {
		log.Fatal("the card was refused, or the manager is older than 0.3")
	}
	return time.Duration(seconds * float64(time.Second))
}

func (a *agent) takeMostUrgent(channel *amqp.Channel) bool {
	class := prefix + ".task." + a.capability + ".p"
	for _, queue := range []string{class + "0", prefix + ".inbox." + a.id, class + "1", class + "2", class + "3"} {
		delivery, found, err := channel.Get(queue, false)
		check(err)
		if found {
			a.take(delivery)
			return true
		}
	}
	return false
}

func (a *agent) take(d amqp.Delivery) {
	headers := object{}
	for name, value := range d.Headers {
		headers[name] = fmt.Sprint(value)
	}
	answer := a.report("task.started", object{"delivery": object{
		"nonce": rand.Text(), "body": string(d.Body), "routing_key": d.RoutingKey, "redelivered": d.Redelivered,
		"message_id": d.MessageId, "app_id": d.AppId, "content_type": d.ContentType, "headers": headers,
		"expiration": d.Expiration, "reply_to": d.ReplyTo, "correlation_id": d.CorrelationId, "user_id": d.UserId,
	}})
	check(d.Ack(false))
	if answer.Status != "accepted" {
		return
	}
	t := answer.Task
	a.holding.Store([]string{t.ID})
	defer a.holding.Store([]string{})
	if output, err := handle(t); err != nil {
		failure := object{"code": "FAILED", "message": err.Error()}
		a.report("task.failed", object{"task_id": t.ID, "attempt": t.Attempt, "error": failure})
	} else {
		a.report("task.completed", object{"task_id": t.ID, "attempt": t.Attempt, "output": output})
	}
}

// report repeats a report until a manager responds. Each call has its own channel, and so gets only its own responses.
func (a *agent) report(kind string, fields object) response {
	channel := must(a.connection.Channel())
	defer channel.Close()
	replies := must(channel.Consume(directReply, "", true, false, false, false, nil))
	fields["type"], fields["agent_id"] = kind, a.id
	message := amqp.Publishing{
		UserId:       must(amqp.ParseURI(url)).Username,
		ReplyTo:      directReply,
		DeliveryMode: amqp.Persistent,
		Body:         must(json.Marshal(fields)),
	}
	for {
		check(channel.Publish(prefix+".result", kind, false, false, message))
		select {
		case reply := <-replies:
			var answer response
			check(json.Unmarshal(reply.Body, &answer))
			if answer.Status == "refused" {
				log.Print(answer.Error.Message)
			}
			if answer.Error.Code != "AGENT_NOT_FOUND" {
				return answer
			}
			a.register()
		case <-time.After(10 * time.Second):
		}
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
