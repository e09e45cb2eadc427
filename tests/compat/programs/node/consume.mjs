// A KafkaJS consumer at its default settings; see tests/compat/consumers.py.
//   node consume.mjs BOOTSTRAP GROUP TOPIC...
import kafkajs from 'kafkajs'

const [servers, groupId, ...topics] = process.argv.slice(2)
const logCreator = () => entry => console.error(entry.log) // the default is stdout
const consumer = new kafkajs.Kafka({ brokers: servers.split(','), logCreator })
  .consumer({ groupId })
const hex = data => data?.toString('hex') ?? ''

consumer.on(consumer.events.CRASH, () => process.exit(1))
await consumer.connect()
await consumer.subscribe({ topics, fromBeginning: true })
await consumer.run({
  eachMessage: async ({ topic, message: m }) =>
    console.log([topic, m.offset, hex(m.key), hex(m.value)].join())
})
