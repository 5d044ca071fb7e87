// Fails when something changes for which `moldau cluster can-roll-back` may need a rule.
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'tap'
import { SCOPES, type Scope } from '../../../../broker/config/settings/table.ts'
import { RELEASES } from '../../../../broker/features/rollback/releases.ts'
import { isUnsupported } from '../../../../broker/features/rollback/settings.ts'
import * as programs from '../../../../replication/metadata/programs.ts'

const REVIEW = 'decide whether broker/features/rollback/rules.ts needs a rule for the difference, and then list it here'
const SETTINGS = Object.entries(SCOPES).flatMap(([scope, all]) =>
  Object.entries(all).map(([name, setting]) => ({ scope: scope as Scope, name, ...setting }))
)
const linesOf = (file: string): string[] => readFileSync(file, 'utf8').trim().split(/\r?\n/)

test('every release is a target, and supports only settings that it knew', async t => {
  t.strictSame(
    RELEASES,
    readdirSync('test/releases')
      .filter(each => /^\d/.test(each))
      .sort()
  )
  const known = new Set<string>()
  for (const release of RELEASES.slice(1)) {
    for (const name of linesOf(`test/releases/${release}/names/settings.txt`)) known.add(name)
    const wrong = SETTINGS.filter(({ scope, name, internal }) => {
      if (isUnsupported(release, scope, name)) return release === RELEASES.at(-1) && known.has(name)
      return !known.has(name) && !internal
    })
    t.strictSame(
      wrong.map(each => each.name),
      [],
      release
    )
  }
})

test('no setting of the last release has changed its values, default or effect unnoticed', async t => {
  const released = new Set(linesOf('test/broker/features/rollback/released-values.txt'))
  const changed = SETTINGS.filter(({ scope, name }) => !isUnsupported(RELEASES.at(-1)!, scope, name))
    .map(
      each =>
        `${each.scope} ${each.name}: ${each.allowed}; ${each.defaultText}; ${each.ignored ? 'ignored' : each.update}`
    )
    .filter(line => !released.has(line))
  t.strictSame(changed, [], REVIEW)
})

test('no capability of nodes was added unnoticed', async t => {
  const marks = Object.values(programs).flatMap(each => (typeof each === 'object' ? each.name : []))
  const withRule = [
    'keeps.topics',
    'knows.cuts',
    'knows.mirrors',
    'moves.mirrors',
    'orders.queues',
    'replaces.topics',
    'widens.delivery.limits'
  ]
  const withoutState = ['checks.stamps', 'finds.consumers', 'knows.health', 'knows.kafkajs', 'rewinds.queues']
  const withIgnoredState = ['defers.starts', 'lists.queue.topics']
  const known = [...withRule, ...withoutState, ...withIgnoredState]
  t.strictSame(marks.sort(), known.map(each => `moldau.${each}`).sort(), REVIEW)
})
