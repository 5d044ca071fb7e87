// Maps a group id or a transactional id to a partition of the coordinator's topic. The partition number is the absolute
// value of Java's String.hashCode of the id, modulo the number of partitions. For the hash code -2^31, Kafka uses 0,
// because the absolute value does not fit into an int (GroupCoordinatorService.partitionFor, Utils.abs).

export function partitionFor(id: string, numPartitions: number): number {
  const hash = javaHashOf(id)
  return (hash === -(2 ** 31) ? 0 : Math.abs(hash)) % numPartitions
}

/** Java's String.hashCode: a 32-bit hash of the UTF-16 code units. */
export function javaHashOf(text: string): number {
  let hash = 0
  for (let i = 0; i < text.length; i++) hash = (Math.imul(hash, 31) + text.charCodeAt(i)) | 0
  return hash
}
