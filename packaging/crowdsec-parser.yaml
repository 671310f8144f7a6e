# A parser of CrowdSec for the access log of tswarm's HTTPS proxy. Copy it to /etc/crowdsec/parsers/s01-parse/tswarm.yaml, and give the log the type "tswarm".
name: tswarm/access-log
description: Read the access log of tswarm's HTTPS proxy
filter: evt.Parsed.program == 'tswarm' && JsonExtract(evt.Parsed.message, 'client') != ''
onsuccess: next_stage
statics:
  - { target: evt.StrTime, expression: "JsonExtract(evt.Parsed.message, 'time')" }
  - { parsed: target_fqdn, expression: "JsonExtract(evt.Parsed.message, 'host')" }
  - { parsed: verb, expression: "JsonExtract(evt.Parsed.message, 'method')" }
  - { parsed: request, expression: "JsonExtract(evt.Parsed.message, 'path')" }
  - { parsed: http_user_agent, expression: "JsonExtract(evt.Parsed.message, 'userAgent')" }
  - { parsed: http_referer, expression: "JsonExtract(evt.Parsed.message, 'referer')" }
  - { meta: service, value: http }
  - { meta: log_type, value: http_access-log }
  - { meta: source_ip, expression: "JsonExtract(evt.Parsed.message, 'client')" }
  - { meta: http_status, expression: "JsonExtract(evt.Parsed.message, 'status')" }
  - { meta: http_path, expression: evt.Parsed.request }
  - { meta: http_verb, expression: evt.Parsed.verb }
  - { meta: http_user_agent, expression: evt.Parsed.http_user_agent }
  - { meta: target_fqdn, expression: evt.Parsed.target_fqdn }
  - { meta: sub_type, expression: "JsonExtract(evt.Parsed.message, 'cause') == 'unauthorized' ? 'auth_fail' : ''" }
