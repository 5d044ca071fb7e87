// Which HTTP clients need no login, and how much memory their uploads may take.
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { admitsAnonymous } from '../../../broker/http/access.ts'
import { BODY_BYTES, BodyBudget } from '../../../clients/console/body-budget.ts'

test('HTTP access without a login is allowed only if the client could also use an open Kafka listener', async t => {
  const localAndRemote = (listeners: string, between: string): boolean[] => {
    const { config } = loadConfig({ set: [`listeners=${listeners}`, `inter.broker.listener.name=${between}`] })
    const open = config.listeners.filter(each => each.protocol === 'PLAINTEXT')
    return ['127.0.0.1', '10.0.0.1'].map(host => admitsAnonymous(host, open, config))
  }
  t.same(localAndRemote('PLAINTEXT://:1', 'PLAINTEXT'), [true, true])
  t.same(localAndRemote('PLAINTEXT://:1,SASL_SSL://:2', 'SASL_SSL'), [true, true])
  t.same(localAndRemote('PLAINTEXT://:1,SASL_SSL://:2', 'PLAINTEXT'), [true, false])
  t.same(localAndRemote('PLAINTEXT://localhost:1,SASL_SSL://:2', 'SASL_SSL'), [true, false])
  t.same(localAndRemote('SASL_SSL://:2', 'SASL_SSL'), [false, false])
})

test('the memory for HTTP uploads is limited per user and in total', async t => {
  const budget = new BodyBudget()
  const releases = [...'aaabbccd'].map(user => budget.reserve(user, BODY_BYTES))
  t.same(releases.map(Boolean), [true, true, false, true, true, true, true, false])
  releases[0]?.()
  t.ok(budget.reserve('d', BODY_BYTES))
})
