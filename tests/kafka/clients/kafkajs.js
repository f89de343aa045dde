// A client of ../client_process.py, with kafkajs. KAFKAJS in the environment is the directory of the package.
const { once } = require('events')
const readline = require('readline')
const { Kafka, Partitioners, logLevel } = require(process.env.KAFKAJS)

const [role, bootstrap, groupId, ...topics] = process.argv.slice(2)
const kafka = new Kafka({
  brokers: bootstrap.split(','),
  retry: { maxRetryTime: 500 },
  logLevel: logLevel.WARN,
  logCreator: () => ({ log }) => console.error(JSON.stringify(log)),
})

async function produce() {
  const producer = kafka.producer({
    idempotent: true,
    maxInFlightRequests: 1,
    retry: { retries: Number.MAX_SAFE_INTEGER, maxRetryTime: 500 },
    createPartitioner: Partitioners.DefaultPartitioner,
  })
  await producer.connect()
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [topic, value] = line.split(' ')
    const [at] = await producer.send({ topic, messages: [{ key: value, value }] })
    console.log(`ack ${topic} ${at.partition} ${at.baseOffset} ${value}`)
  }
  await producer.disconnect()
}

async function consume() {
  const consumer = kafka.consumer({ groupId, sessionTimeout: 6000, heartbeatInterval: 500, maxWaitTimeInMs: 500 })
  consumer.on(consumer.events.GROUP_JOIN, () => console.log('assign'))
  await consumer.connect()
  await consumer.subscribe({ topics, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ topic, partition, message }) => console.log(`record ${topic} ${partition} ${message.offset} ${message.value}`),
  })
  await once(process.stdin.resume(), 'end')
  await consumer.disconnect()
}

({ produce, consume })[role]().then(() => process.exit(0))
