// This file compiles only if every operation has usable types. The error names those that don't.
import type { FetchResponse } from "openapi-fetch";
import type { operations } from "./generated/api.js";

type ID = keyof operations;
type Result<K extends ID> = FetchResponse<operations[K], {}, `${string}/${string}`>;
type Data<K extends ID> = NonNullable<Result<K>["data"]>;

// Only unknown and any accept unknown.
type Untyped<Part extends "data" | "error"> = {
  [K in ID]: unknown extends Result<K>[Part] ? K : never;
}[ID];

// In a union with string, no field is accessible.
type Mixed = {
  [K in ID]: string extends Data<K> ? (Data<K> extends string ? never : K) : never;
}[ID];

type None<T extends never> = T;

export type Checks = [None<Untyped<"data">>, None<Untyped<"error">>, None<Mixed>];
