// A client of ../client_process.py, with sarama.
package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"github.com/Shopify/sarama"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func produce(brokers []string, config *sarama.Config) {
	config.Producer.Idempotent = true
	config.Net.MaxOpenRequests = 1
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Retry.Max = 1000
	producer, err := sarama.NewSyncProducer(brokers, config)
	check(err)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		topic, value, _ := strings.Cut(lines.Text(), " ")
		data := sarama.StringEncoder(value)
		partition, offset, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Key: data, Value: data})
		if err != nil {
			fmt.Println("fail", value, err)
		} else {
			fmt.Println("ack", topic, partition, offset, value)
		}
	}
	check(producer.Close())
}

type printer struct{}

func (printer) Setup(sarama.ConsumerGroupSession) error {
	fmt.Println("assign")
	return nil
}

func (printer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (printer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for record := range claim.Messages() {
		fmt.Println("record", record.Topic, record.Partition, record.Offset, string(record.Value))
		session.MarkMessage(record, "")
	}
	return nil
}

func consume(brokers []string, config *sarama.Config, name string, topics []string) {
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.CommitInterval = 200 * time.Millisecond
	config.Consumer.Retry.Backoff = 200 * time.Millisecond
	config.Consumer.Group.Heartbeat.Interval = 500 * time.Millisecond
	group, err := sarama.NewConsumerGroup(brokers, name, config)
	check(err)
	running, stop := context.WithCancel(context.Background())
	go func() {
		io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	// Each call ends with a rebalance or a lost coordinator.
	for running.Err() == nil {
		if err := group.Consume(running, topics, printer{}); err != nil {
			log.Print(err)
			time.Sleep(200 * time.Millisecond)
		}
	}
	check(group.Close())
}

func main() {
	brokers := strings.Split(os.Args[2], ",")
	config := sarama.NewConfig()
	config.Version = sarama.V2_1_0_0
	if os.Args[1] == "produce" {
		produce(brokers, config)
	} else {
		consume(brokers, config, os.Args[3], os.Args[4:])
	}
}
