// kafkajs has no types for its single files. internals.ts gives types to those that are used.
declare module 'kafkajs/*'
