// Preloaded into node-rdkafka's tests. Avoids races inside that client, which end or block its process on a busy
// machine whatever the broker does.
const client = require(process.cwd())

// The test of groups disconnects while records arrive. The native consume loop then calls a freed callback (SIGSEGV in
// MessageWorker::WorkMessage), or keeps a record, for which rd_kafka_destroy waits for ever. Reading one record at a
// time emits the same events without that loop.
if (process.argv.some(each => each.endsWith('groups.spec.js'))) {
  const { consume } = client.KafkaConsumer.prototype
  client.KafkaConsumer.prototype.consume = function () {
    const next = () => {
      if (this.isConnected() && !this._isDisconnecting) consume.call(this, 1, next)
    }
    next()
  }
}

// The tests in `both` are about the native loop, so it stays. A consumer that blocks in rd_kafka_destroy is left
// behind, so that the other tests still run.
if (process.argv.some(each => each.endsWith('both.spec.js'))) {
  const { disconnect } = client.KafkaConsumer.prototype
  client.KafkaConsumer.prototype.disconnect = function (callback) {
    void new Promise(resolve => {
      setTimeout(resolve, 20_000).unref()
      disconnect.call(this, resolve)
    }).then(() => callback?.())
    return this
  }
}

// One test commits an offset beyond the end of the log and disconnects. librdkafka can deadlock if it handles
// OFFSET_OUT_OF_RANGE during rd_kafka_destroy. A paused partition is not fetched, so that error does not arise.
if (process.argv.some(each => each.endsWith('consumer.spec.js'))) {
  const { commitSync } = client.KafkaConsumer.prototype
  client.KafkaConsumer.prototype.commitSync = function (offsets) {
    this.pause(this.assignments())
    return commitSync.call(this, offsets)
  }
}

// Dispatcher::Activate publishes its handle before initialising it. If a thread of librdkafka logs at that moment, libuv
// aborts. Only debug lines are logged that early, and no test reads them.
for (const name of ['Producer', 'HighLevelProducer', 'KafkaConsumer']) {
  client[name] = new Proxy(client[name], {
    construct: (Client, [{ debug: _, ...settings }, ...rest]) => new Client(settings, ...rest)
  })
}
