// Preloaded into node-rdkafka's tests. Avoids two races inside that client, which end its process on a busy machine
// whatever the broker does.
const client = require(process.cwd())

// `disconnect()` frees the callback of the consume loop at once. Called by a listener for `data` while further records
// wait for that callback, it causes SIGSEGV (MessageWorker::WorkMessage). So the call is made after that turn.
const { disconnect } = client.KafkaConsumer.prototype
client.KafkaConsumer.prototype.disconnect = function (callback) {
  setImmediate(() => disconnect.call(this, callback))
  return this
}

// Dispatcher::Activate publishes its handle before initialising it. If a thread of librdkafka logs at that moment, libuv
// aborts. Only debug lines are logged that early, and no test reads them.
for (const name of ['Producer', 'HighLevelProducer', 'KafkaConsumer']) {
  client[name] = new Proxy(client[name], {
    construct: (Client, [{ debug: _, ...settings }, ...rest]) => new Client(settings, ...rest)
  })
}
