// Compares the settings that topics and groups have on either side, and the inherited ones that decide about records.

import { someOf } from '../../../../protocol/calls/mirror.ts'
import { ResourceType } from '../../../../protocol/constants.ts'
import { ErrorCode, errorName } from '../../../../protocol/errors.ts'
import { groupedBy } from '../../../../protocol/grouped.ts'
import { inheritedText } from '../../../config/log-settings.ts'
import type { MirrorContext } from '../context.ts'
import { groupsWithSettings } from '../rounds/group-settings.ts'
import { INHERITED, MIN_ISR, OF_ONE_CLUSTER } from '../rounds/topic-settings.ts'
import { describeAt, type SourceSetting } from '../source/settings.ts'

export interface Compared {
  readonly differences: readonly string[]
  readonly unchecked: readonly string[]
}

export async function compareSettings(context: MirrorContext, topics: readonly string[]): Promise<Compared> {
  const { metadata, config } = context.parts
  const source = await context.source()
  const defaults = new Map(
    [...INHERITED, MIN_ISR as typeof MIN_ISR].map(key => [
      key as string,
      inheritedText(key, each => config.textOf(each))
    ])
  )
  const differences: string[] = []
  const hidden: { readonly subject: string; readonly errorCode: number }[] = []
  for (const [kind, names] of [
    ['TOPIC', topics],
    ['GROUP', await groupsWithSettings(context)]
  ] as const) {
    for (const [name, described] of await describeAt(source, kind, names)) {
      const subject = `${kind.toLowerCase()} ${name}`
      const own = metadata.image.configs(ResourceType[kind], name)
      if (typeof described !== 'number')
        differences.push(...differing(described, own, defaults).map(text => `${subject}: ${text}`))
      else if (described !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) hidden.push({ subject, errorCode: described })
    }
  }
  const unchecked = Array.from(
    groupedBy(hidden, each => each.errorCode),
    ([errorCode, some]) =>
      `the settings of ${someOf(some.map(each => each.subject))}: the source responds with ${errorName(errorCode)}`
  )
  return { differences, unchecked }
}

function differing(
  there: readonly SourceSetting[],
  own: ReadonlyMap<string, string>,
  defaults: ReadonlyMap<string, string | null>
): string[] {
  const shown = new Set(there.map(each => each.name))
  const onlyHere = [...own.keys()].filter(name => !shown.has(name)).map(name => ({ name, value: null, isOwn: false }))
  return [...there, ...onlyHere].flatMap(({ name, value, isOwn }) => {
    const here = own.get(name) ?? defaults.get(name) ?? null
    const isSafer = name === MIN_ISR && !own.has(name) && Number(here) > Number(value)
    if (OF_ONE_CLUSTER.test(name) || here === value || (here === null && !isOwn) || isSafer) return []
    return `${name} is ${here ?? 'not set'} here, and ${value ?? 'not set'} at the source`
  })
}
