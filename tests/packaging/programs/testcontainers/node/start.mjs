// Starts the image given by the Kafka module of Testcontainers for Node, writes a
// record and reads it: prints the seconds until it had started, and the record.
import { KafkaContainer } from '@testcontainers/kafka'
import kafkajs from 'kafkajs'

const [image, text, mode] = process.argv.slice(2)

async function echo (broker, value) {
  const kafka = new kafkajs.Kafka({ brokers: [broker], logLevel: 0 })
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic: 'greetings', messages: [{ value }] })
  await producer.disconnect()
  const consumer = kafka.consumer({ groupId: 'readers' })
  await consumer.connect()
  await consumer.subscribe({ topic: 'greetings', fromBeginning: true })
  const read = await new Promise((resolve, reject) => {
    consumer.run({ eachMessage: async ({ message }) => resolve(message.value) })
      .catch(reject)
  })
  await consumer.disconnect()
  return read.toString()
}

const begun = Date.now()
const container = new KafkaContainer(image)
const broker = await (mode === 'kraft' ? container.withKraft() : container).start()
const seconds = (Date.now() - begun) / 1000
const address = `${broker.getHost()}:${broker.getMappedPort(9093)}`
console.log(seconds.toFixed(1), await echo(address, text))
await broker.stop()
