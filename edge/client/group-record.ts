// A record that came through a group: one of several topics.

import { ReadRecord, type RecordJson } from "./read-record.ts";

export interface GroupRecordJson extends RecordJson {
  readonly topic: string;
}

export class GroupRecord extends ReadRecord {
  declare readonly topic: string;

  constructor(json: GroupRecordJson) {
    super(json);
    this.topic = json.topic;
  }
}
