// Finds mirrors that have stopped, cannot reach their source, or are far behind it.

import { mirrorCluster, surveyMirrors } from '../mirror/requests.ts'
import { type MirrorStatus, statusesOf as mirrorsIn } from '../mirror/status.ts'
import { troublesOf, troubleText } from '../mirror/troubles.ts'
import { ageText, plural } from '../quantities.ts'
import { unlessFailure } from '../requests/denied.ts'
import type { Remote } from '../requests/remote.ts'
import { commandText } from '../shell-command.ts'
import type { Finding } from './finding.ts'
import { type Survey, statusesOf } from './observations.ts'

/** As in the alert MoldauMirrorBehind. */
const FAR_BEHIND_MS = 300_000

export async function checkMirrors(remote: Remote, survey: Survey): Promise<readonly Finding[]> {
  // Apache Kafka has no status, and a user without Describe on the cluster gets none.
  if (statusesOf(survey).length === 0) return []
  return (await mirrorsIfAny(remote)).flatMap(mirrorFindings)
}

/** Empty for a release without mirrors. */
export async function mirrorsIfAny(remote: Remote): Promise<readonly MirrorStatus[]> {
  return await unlessFailure('ERR_UNSUPPORTED_VERSION', surveyMirrors(mirrorCluster(remote)).then(mirrorsIn), [])
}

export function mirrorFindings(status: MirrorStatus): Finding[] {
  const { mirror, topics, obstacles, lagRecords, lagMs } = status
  if (mirror.promotedMs >= 0) return []
  const command = (verb: string): string => `'${commandText(['mirror', verb], [mirror.name])}'`
  const warning = (text: string, advice: string): Finding => ({
    level: 'warning',
    text: `mirror ${mirror.name} ${text}`,
    advice
  })
  const details = `${command('status')} shows more`
  const troubles = troublesOf(status)
  const [stop, ...stops] = troubles.filter(each => each.state === 'stopped')
  const waiting = troubles.filter(each => each.state === 'waiting' || each.state === 'unknown').map(troubleText)
  const [cause] = [...status.failures, ...waiting]
  const lag = `${lagRecords === null ? '' : `${plural(lagRecords, 'record')} and `}${ageText(lagMs ?? 0)} behind`
  const findings: Finding[] = []
  if (stop !== undefined) {
    const others =
      stops.length === 0 ? '' : `, and in ${plural(stops.flatMap(each => each.partitions).length, 'other partition')}`
    const text = `mirror ${mirror.name} has stopped in ${troubleText(stop)}${others}`
    findings.push({ level: 'problem', text, advice: stop.remedy ?? details })
  }
  if (mirror.settings.isPaused)
    findings.push(warning('is paused', `${command('resume')} resumes it, if the source still has the records`))
  else if (status.state === 'stopped' && stop === undefined)
    findings.push({ level: 'problem', text: `mirror ${mirror.name} has stopped: ${cause}`, advice: details })
  else if (cause !== undefined)
    findings.push(warning(`is blocked, and ${ageText(lagMs ?? 0)} behind: ${cause}`, details))
  else if (stop === undefined && (lagMs ?? 0) > FAR_BEHIND_MS)
    findings.push(
      warning(`is ${lag}`, mirror.settings.rate > 0 ? `${command('update')} can raise its --rate` : details)
    )
  if (obstacles.length > 0) findings.push(warning(`cannot copy everything: ${obstacles[0]}`, details))
  if (findings.length > 0) return findings
  return [
    {
      level: 'ok',
      text: `mirror ${mirror.name} copies ${plural(topics.filter(each => !each.isPromoted).length, 'topic')}, ${lag}`
    }
  ]
}
