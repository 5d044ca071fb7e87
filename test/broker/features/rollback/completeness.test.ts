// Fails when something changes for which `moldau cluster can-roll-back` may need a rule.
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'tap'
import { SCOPES, type Scope } from '../../../../broker/config/settings/table.ts'
import { ADDED_SETTINGS } from '../../../../broker/features/rollback/settings.ts'
import { PREVIOUS_RELEASE } from '../../../../protocol/previous-release.ts'
import * as programs from '../../../../replication/metadata/programs.ts'

const REVIEW = 'decide whether broker/features/rollback/rules.ts needs a rule for the difference, and then list it here'
const SETTINGS = Object.entries(SCOPES).flatMap(([scope, all]) =>
  Object.entries(all).map(([name, setting]) => ({ scope: scope as Scope, name, ...setting }))
)
const RELEASED = readFileSync('test/broker/features/rollback/released-values.txt', 'utf8').trim().split(/\r?\n/)

test('the target is the last release', async t => {
  const releases = readdirSync('test/releases').filter(each => /^\d/.test(each))
  t.equal(PREVIOUS_RELEASE, releases.sort(new Intl.Collator('en', { numeric: true }).compare).at(-1))
})

test('the added settings are those that the last release lacks', async t => {
  const released = new Set(RELEASED.map(line => line.split(':')[0]))
  const added = SETTINGS.map(({ scope, name }) => `${scope} ${name}`).filter(each => !released.has(each))
  t.strictSame([...ADDED_SETTINGS].sort(), added.sort())
})

test('no setting of the last release has changed its values, default or effect unnoticed', async t => {
  const changed = SETTINGS.filter(({ scope, name }) => !ADDED_SETTINGS.has(`${scope} ${name}`))
    .map(
      each =>
        `${each.scope} ${each.name}: ${each.allowed}; ${each.defaultText}; ${each.ignored ? 'ignored' : each.update}`
    )
    .filter(line => !RELEASED.includes(line))
  t.strictSame(changed, [], REVIEW)
})

test('no capability of nodes was added unnoticed', async t => {
  const exported = Object.values(programs).flat()
  const marks = new Set(exported.flatMap(each => (typeof each === 'object' && 'name' in each ? each.name : [])))
  const ofFeatures = ['checks.stamps', 'finds.consumers', 'is.gateway', 'knows.health', 'knows.kafkajs']
  const ofReleases = ['lists.queue.topics', 'widens.delivery.limits', 'since.0.9.0']
  t.strictSame([...marks].sort(), [...ofFeatures, ...ofReleases].map(each => `moldau.${each}`).sort(), REVIEW)
})
