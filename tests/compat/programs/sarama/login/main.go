// Logs in by a mechanism of SASL, writes a record and reads it back: one JSON
// object says how (tests/compat/suite_logins.py).
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
)

type how struct {
	Bootstrap, CA, Mechanism, User, Password, Token, Keytab, Krb5, Topic, Text string
}

// What sarama leaves to others.
type conversation struct {
	hash scram.HashGeneratorFcn
	*scram.ClientConversation
}

func (c *conversation) Begin(user, password, authzID string) error {
	client, err := c.hash.NewClient(user, password, authzID)
	if err == nil {
		c.ClientConversation = client.NewConversation()
	}
	return err
}

type token string

func (t token) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(t)}, nil
}

func config(h how) (*sarama.Config, error) {
	c := sarama.NewConfig()
	ca, err := os.ReadFile(h.CA)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	c.Net.TLS.Enable = true
	c.Net.TLS.Config = &tls.Config{RootCAs: roots}
	c.Net.SASL.Enable = true
	c.Net.SASL.Mechanism = sarama.SASLMechanism(h.Mechanism)
	c.Net.SASL.User, c.Net.SASL.Password = h.User, h.Password
	c.Producer.Return.Successes = true
	c.Producer.RequiredAcks = sarama.WaitForAll
	hash := map[string]scram.HashGeneratorFcn{
		"SCRAM-SHA-256": scram.SHA256, "SCRAM-SHA-512": scram.SHA512}[h.Mechanism]
	c.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient {
		return &conversation{hash: hash}
	}
	c.Net.SASL.TokenProvider = token(h.Token)
	c.Net.SASL.GSSAPI = sarama.GSSAPIConfig{
		AuthType: sarama.KRB5_KEYTAB_AUTH, ServiceName: "kafka", Username: h.User,
		Realm: "EXAMPLE.COM", KeyTabPath: h.Keytab, KerberosConfigPath: h.Krb5,
	}
	return c, nil
}

func roundTrip(h how) error {
	c, err := config(h)
	if err != nil {
		return err
	}
	client, err := sarama.NewClient(strings.Split(h.Bootstrap, ","), c)
	if err != nil {
		return err
	}
	defer client.Close()
	producer, err := sarama.NewSyncProducerFromClient(client)
	if err != nil {
		return err
	}
	partition, offset, err := producer.SendMessage(
		&sarama.ProducerMessage{Topic: h.Topic, Value: sarama.StringEncoder(h.Text)})
	if err != nil {
		return err
	}
	consumer, err := sarama.NewConsumerFromClient(client)
	if err != nil {
		return err
	}
	records, err := consumer.ConsumePartition(h.Topic, partition, offset)
	if err != nil {
		return err
	}
	select {
	case r := <-records.Messages():
		if string(r.Value) != h.Text {
			return fmt.Errorf("read %q", r.Value)
		}
	case <-time.After(20 * time.Second):
		return fmt.Errorf("the record does not come")
	}
	return nil
}

func main() {
	var h how
	err := json.Unmarshal([]byte(os.Args[1]), &h)
	if err == nil {
		err = roundTrip(h)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
