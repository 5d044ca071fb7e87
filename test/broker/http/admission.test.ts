// Which HTTP clients need no login.
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { admitsAnonymous } from '../../../broker/http/access.ts'

test('HTTP access without a login is allowed only if the client could also use an open Kafka listener', async t => {
  const localAndRemote = (listeners: string, between: string): boolean[] => {
    const { config } = loadConfig({ set: [`listeners=${listeners}`, `inter.broker.listener.name=${between}`] })
    const open = config.listeners.filter(each => each.protocol === 'PLAINTEXT')
    return ['127.0.0.1', '10.0.0.1'].map(host => admitsAnonymous(host, open, config))
  }
  t.strictSame(localAndRemote('PLAINTEXT://:1', 'PLAINTEXT'), [true, true])
  t.strictSame(localAndRemote('PLAINTEXT://:1,SASL_SSL://:2', 'SASL_SSL'), [true, true])
  t.strictSame(localAndRemote('PLAINTEXT://:1,SASL_SSL://:2', 'PLAINTEXT'), [true, false])
  t.strictSame(localAndRemote('PLAINTEXT://localhost:1,SASL_SSL://:2', 'SASL_SSL'), [true, false])
  t.strictSame(localAndRemote('SASL_SSL://:2', 'SASL_SSL'), [false, false])
})
