// The newest value of each key of partition 0 of topics, read by JavaScript
// alone. CLIENT is kafkajs or platformatic.
//   node read.mjs CLIENT BOOTSTRAP TOPIC... prints "TOPIC RECORDS KEYS SHA-256"
import { createHash } from 'node:crypto'
import { Consumer, stringDeserializers } from '@platformatic/kafka'
import { decompress } from 'fzstd'
import kafkajs from 'kafkajs'
import SnappyCodec from 'kafkajs-snappy'

const [client, servers, ...topics] = process.argv.slice(2)
const bootstrap = servers.split(',')

// calls each(key, value, offset) until it gives false
const clients = {
  async kafkajs (topic, each) {
    const { CompressionTypes, CompressionCodecs, Kafka } = kafkajs
    CompressionCodecs[CompressionTypes.Snappy] = SnappyCodec
    CompressionCodecs[CompressionTypes.ZSTD] = () => ({
      decompress: async data => Buffer.from(decompress(data))
    })
    const consumer = new Kafka({ clientId: 'read', brokers: bootstrap,
      logLevel: 0 }).consumer({ groupId: `read-${topic}-${Date.now()}` })
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await new Promise((resolve, reject) => {
      consumer.on(consumer.events.CRASH, e => reject(e.payload.error))
      consumer.run({ eachMessage: async ({ message: m }) => {
        if (!each(m.key.toString(), m.value.toString(), BigInt(m.offset))) {
          resolve()
        }
      } }).catch(reject)
    })
    await consumer.disconnect()
  },
  async platformatic (topic, each) {
    const consumer = new Consumer({ clientId: 'read',
      bootstrapBrokers: bootstrap, groupId: `read-${topic}-${Date.now()}`,
      deserializers: stringDeserializers })
    const stream = await consumer.consume({ topics: [topic], mode: 'earliest',
      fallbackMode: 'earliest' })
    for await (const m of stream) {
      if (!each(m.key, m.value, m.offset)) {
        break
      }
    }
    await consumer.close(true)
  }
}

async function ends () {
  const admin = new kafkajs.Kafka({ clientId: 'read', brokers: bootstrap,
    logLevel: 0 }).admin()
  await admin.connect()
  const found = new Map()
  for (const topic of topics) {
    const [{ high }] = await admin.fetchTopicOffsets(topic)
    found.set(topic, BigInt(high))
  }
  await admin.disconnect()
  return found
}

const end = await ends()
for (const topic of topics) {
  const table = new Map()
  let records = 0
  await clients[client](topic, (key, value, offset) => {
    table.set(key, value)
    records++
    return offset + 1n < end.get(topic)
  })
  const digest = createHash('sha256')
  for (const key of [...table.keys()].sort()) {
    digest.update(`${key}\t${table.get(key)}\n`)
  }
  console.log(topic, records, table.size, digest.digest('hex'))
}
process.exit(0)
