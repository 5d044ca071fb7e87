// Chooses the data directory of a container, and warns if the data would not outlive the container.
import { posix } from 'node:path'
import { META_PROPERTIES } from '../../../storage/catalog/directory/checkpoints.ts'
import type { Disk, Draft } from './draft.ts'

/** The data directories of the images of Confluent, Bitnami and Apache Kafka. */
const OF_OTHER_IMAGES = [
  '/var/lib/kafka/data',
  '/bitnami/kafka/data',
  '/tmp/kraft-combined-logs',
  '/tmp/kafka-logs'
] as const

interface Mount {
  readonly point: string
  /** True for a volume that Docker made because of the image's VOLUME, and that `docker compose down` leaves behind. */
  readonly isAnonymous: boolean
  readonly isInMemory: boolean
}

/** `own` is the data directory of this image. */
export async function deriveDirectories(draft: Draft, disk: Disk, own: string): Promise<void> {
  const mounts = mountsIn((await disk.readFile('/proc/self/mountinfo').catch(() => null))?.toString() ?? '')
  const volumes = OF_OTHER_IMAGES.filter(each => /kafka|bitnami|kraft/.test(mountOf(each, mounts)?.point ?? ''))
  const hasData = async (each: string) =>
    (await disk.stat(posix.join(each, META_PROPERTIES)).catch(() => null)) !== null
  const key = draft.text('log.dirs') === '' ? 'log.dir' : 'log.dirs'
  const origin = draft.originOf(key) ?? ''
  const given = draft.list(key)
  if (given.length === 0) {
    const candidates = [own, ...OF_OTHER_IMAGES.filter(each => volumes.includes(each) || !each.startsWith('/tmp/'))]
    const withData = await Promise.all(candidates.map(hasData))
    draft.fill('log.dirs', candidates.find((_, index) => withData[index]) ?? volumes[0] ?? own)
  } else if (/:\d+$/.test(origin) && (await hasData(own)) && !(await Promise.all(given.map(hasData))).includes(true)) {
    // An empty directory from a file must not hide the data that the container has.
    draft.warnings.push(`${origin}: ${key} is without effect, because ${own} has data and ${given.join(',')} has none`)
    draft.derived.set('log.dirs', { text: own, origin })
  } else draft.fill('log.dirs', given.join(','), origin)
  const used = [...draft.list('log.dirs'), ...draft.list('metadata.log.dir')].map(each => posix.resolve(each))
  if (mounts.length > 0) draft.warnings.push(...volumeWarnings(used, volumes, mounts))
}

function volumeWarnings(used: readonly string[], volumes: readonly string[], mounts: readonly Mount[]): string[] {
  const lost = used.filter(each => {
    const mount = mountOf(each, mounts)
    return mount === undefined || mount.point === '/' || (mount.isInMemory && mount.point === '/tmp')
  })
  const isTemporary = used.every(each => lost.includes(each) || mountOf(each, mounts)?.isAnonymous)
  // A volume at a place that no image uses is recognised by its name.
  const named = mounts.filter(({ point }) => isTemporary && /(kafka|kraft).*(data|logs)|^\/kafka$|^\/data$/.test(point))
  const unused = new Set([...volumes.map(each => mountOf(each, mounts)!), ...named.filter(each => !each.isAnonymous)])
  for (const each of used) unused.delete(mountOf(each, mounts)!)
  return [
    ...lost.map(each => `${each} is not on a volume, so its data are lost with the container; see KAFKA_LOG_DIRS`),
    ...[...unused].map(({ point }) => `the volume ${point} is not used; the data are in ${used.join(',')}`)
  ]
}

/** Reads /proc/self/mountinfo, in which a path has a space as \040. */
function mountsIn(text: string): Mount[] {
  return text.split('\n').flatMap(line => {
    const [, , , root = '', point] = line.split(' ')
    if (point === undefined) return []
    const isAnonymous = /\/[\da-f]{64}\/_data$/.test(root)
    return [{ point: point.replaceAll('\\040', ' '), isAnonymous, isInMemory: line.includes(' - tmpfs ') }]
  })
}

function mountOf(path: string, mounts: readonly Mount[]): Mount | undefined {
  const above = mounts.filter(({ point }) => point === '/' || `${path}/`.startsWith(`${point}/`))
  return above.sort((one, other) => one.point.length - other.point.length).at(-1)
}
