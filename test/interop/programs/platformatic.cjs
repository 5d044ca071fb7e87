// A producer or a consumer of @platformatic/kafka, with the options of docs/building/other-clients.md. Prints the value
// of each acknowledged or consumed record. The package is loaded from the working directory.
//   node platformatic.cjs produce|consume BOOTSTRAP TOPIC
const { createRequire } = require('node:module')
const { resolve } = require('node:path')

const library = createRequire(resolve('package.json'))('@platformatic/kafka')
const [role, bootstrap, topic] = process.argv.slice(2)
const connection = { clientId: 'shop', bootstrapBrokers: bootstrap.split(',') }

async function produce() {
  const producer = new library.Producer({
    ...connection,
    idempotent: true,
    retries: 5,
    serializers: library.stringSerializers
  })
  const { topics } = await producer.metadata({ topics: [topic] })
  let round = 0
  for (;;) {
    const messages = topics
      .get(topic)
      .partitions.map((_, partition) => ({ topic, partition, value: `${partition}/${round}` }))
    try {
      await producer.send({ messages })
      for (const { value } of messages) console.log(value)
      round++
    } catch (error) {
      console.error(`sending again: ${causesOf(error)}`)
    }
    // Limits the load to what a consumer can follow that commits each record.
    await new Promise(done => setTimeout(done, 100))
  }
}

async function consume() {
  const consumer = new library.Consumer({
    ...connection,
    groupId: topic,
    sessionTimeout: 10_000,
    deserializers: library.stringDeserializers
  })
  const stream = await consumer.consume({
    topics: [topic],
    mode: 'committed',
    fallbackMode: 'earliest',
    autocommit: false
  })
  for await (const message of stream) {
    console.log(message.value)
    await message.commit()
  }
}

function causesOf(error) {
  return error.errors?.length > 0 ? [...new Set(error.errors.flatMap(causesOf))] : [error.apiId ?? error.message]
}

const running = role === 'produce' ? produce() : consume()
running.catch(error => {
  console.error(`failed: ${causesOf(error)}`)
  process.exit(1)
})
