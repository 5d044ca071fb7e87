// Decides what stands in the way of a rollback, from what one broker knows. A feature that stores or promises something
// that the previous release does not understand needs a rule here, unless a setting or a feature level turns it on.

import { PREVIOUS_RELEASE } from '../../../protocol/previous-release.ts'
import type { MetadataImage } from '../../../replication/metadata/image.ts'
import { isRestoring } from '../../../replication/metadata/store-state.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { BACKUP_INTERVAL } from '../backup/coverage.ts'
import type { RollbackFinding } from './releases.ts'
import { dynamicSettings, staticSettings } from './settings.ts'

export interface RollbackFacts {
  readonly image: MetadataImage
  readonly config: BrokerConfig
  readonly kraftVersion: number
}

type Rule = (facts: RollbackFacts) => Iterable<RollbackFinding>

/** The highest level of each feature in the previous release; 0 if it is not listed. */
const LEVELS: Readonly<Record<string, number>> = {
  'metadata.version': 33,
  'eligible.leader.replicas.version': 1,
  'kraft.version': 1,
  'group.version': 1,
  'transaction.version': 2,
  'share.version': 2,
  'streams.version': 1
}

/** For what this release has added. */
const RULES: readonly Rule[] = []

/** In the order of the commands. Settings come last, because removing one may reduce what the backup covers. */
export function rollbackFindings(facts: RollbackFacts): RollbackFinding[] {
  return [
    ...[featureLevels, backup, ...RULES].flatMap(rule => [...rule(facts)]),
    ...dynamicSettings(facts.image),
    ...staticSettings(facts.config)
  ]
}

function* featureLevels({ image, kraftVersion }: RollbackFacts): Iterable<RollbackFinding> {
  for (const [name, level] of new Map(image.features).set('kraft.version', kraftVersion)) {
    const highest = LEVELS[name] ?? 0
    if (level <= highest) continue
    yield {
      level: 'blocker',
      text: `${name} is ${level}, and ${PREVIOUS_RELEASE} supports at most ${highest}`,
      advice: 'this cannot be undone; copy the data to a new cluster'
    }
  }
}

function* backup({ image, config }: RollbackFacts): Iterable<RollbackFinding> {
  if (isRestoring(image)) yield { level: 'blocker', text: 'a restore is unfinished', advice: 'repeat its command' }
  if (config.get('moldau.remote.store') === '' || config.get(BACKUP_INTERVAL) <= 0) return
  yield {
    level: 'note',
    text: `${PREVIOUS_RELEASE} may refuse to restore a backup snapshot that has settings of a later release`,
    advice: 'take one after all other changes',
    commands: [['store backup']]
  }
}
