// What a file system cannot do with names. A partition's directory is named after its topic, so a broker reports this
// when it registers, and the controller refuses topics that the broker could not store.

/** The bits of the field `nameRules` in a broker's registration. */
export const NameRule = { IGNORES_CASE: 1, RESERVES_DEVICE_NAMES: 2 } as const

/** Whether Windows takes a file name for a device. It ignores everything from the first dot on. */
export function isDeviceName(name: string): boolean {
  return /^(con|prn|aux|nul|com\d|lpt\d)(\.|$)/i.test(name)
}
