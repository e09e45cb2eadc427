// Logs in by a mechanism of SASL, writes a record and reads it back, by kafkajs: one
// JSON object says how (tests/compat/suite_logins.py).
import { readFileSync } from 'node:fs'
import kafkajs from 'kafkajs'

const how = JSON.parse(process.argv[2])
const sasl = {
  mechanism: how.mechanism.toLowerCase(),
  username: how.user,
  password: how.password,
  oauthBearerProvider: async () => ({ value: how.token })
}
const kafka = new kafkajs.Kafka({
  clientId: 'login',
  brokers: how.bootstrap.split(','),
  ssl: { ca: [readFileSync(how.ca, 'utf-8')] },
  sasl,
  logLevel: 1,
  retry: { retries: 3 }
})
const producer = kafka.producer()
await producer.connect()
await producer.send({ topic: how.topic, messages: [{ value: how.text }] })
await producer.disconnect()
const consumer = kafka.consumer({ groupId: `login-${how.text}` })
await consumer.connect()
await consumer.subscribe({ topic: how.topic, fromBeginning: true })
await new Promise((resolve, reject) => {
  setTimeout(reject, 30000, new Error('the record does not come')).unref()
  consumer.on(consumer.events.CRASH, e => reject(e.payload.error))
  consumer.run({
    eachMessage: async ({ message }) => {
      if (message.value.toString() === how.text) resolve()
    }
  })
})
await consumer.disconnect()
