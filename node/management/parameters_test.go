package management

import (
	"testing"

	"warren/fsm/command"
)

func TestParameters(t *testing.T) {
	a := newAPI(t)
	a.must(&command.VHostPut{Name: "v"})
	shovel := `{"src-uri":"amqp://","src-queue":"q","dest-uri":["amqps://h/%2f"],"dest-exchange":"x","src-delete-after":5}`
	a.do("GET", "/api/parameters", "", 200, `[]`)
	a.do("PUT", "/api/parameters/shovel/%2F/s", `{"value": `+shovel+` }`, 201, "")
	one := `{"component":"shovel","vhost":"/","name":"s","value":` + shovel + `}`
	a.do("GET", "/api/parameters/shovel/%2F/s", "", 200, one)
	a.do("PUT", "/api/parameters/shovel/%2F/s", one, 204, "") // what GET gives can be put
	a.do("PUT", "/api/parameters/federation-upstream/v/u", `{"value":{"uri":"amqp://a","ack-mode":"no-ack","trust-user-id":true}}`, 201, "")
	a.do("PUT", "/api/parameters/federation-upstream-set/v/set", `{"value":[{"upstream":"u"}]}`, 201, "")
	a.do("PUT", "/api/policies/%2F/p", `{"pattern":"","definition":{"max-length":5}}`, 201, "")
	a.do("PUT", "/api/parameters/operator_policy/%2F/o", `{"value":{"pattern":"","definition":{"max-length":7}}}`, 201, "")
	a.do("GET", "/api/operator-policies/%2F/o", "", 200, `{"definition":{"max-length":7}}`)
	a.do("GET", "/api/parameters?columns=name", "", 200, `[{"name":"o"},{"name":"s"},{"name":"u"},{"name":"set"}]`)
	a.do("GET", "/api/parameters/shovel", "", 200, `[`+one+`]`)
	a.do("GET", "/api/parameters/shovel/v", "", 200, `[]`)
	a.do("GET", "/api/parameters/shovel/none", "", 404, notFoundBody)
	a.do("GET", "/api/parameters/policy", "", 200, `[{"component":"policy","name":"p","vhost":"/","value":{"definition":{"max-length":5}}}]`)
	a.do("GET", "/api/parameters/shovel/%2F/none", "", 404, notFoundBody)
	a.do("PUT", "/api/parameters/shovel/none/s", one, 404, `{"error":"not_found","reason":"vhost_not_found"}`)
	a.do("PUT", "/api/parameters/shovel/%2F/s", `{}`, 400, `{"error":"bad_request","reason":"[{key_missing,value}]"}`)
	a.do("PUT", "/api/parameters/policy/%2F/p", `{"value":{}}`, 400, `{"reason":"policies may not be set using this method"}`)
	a.do("DELETE", "/api/parameters/policy/%2F/p", "", 400, `{"reason":"policies may not be cleared using this method"}`)
	a.do("DELETE", "/api/parameters/operator_policy/%2F/o", "", 204, "")
	a.do("GET", "/api/operator-policies", "", 200, `[]`)
	a.do("DELETE", "/api/parameters/shovel/%2F/s", "", 204, "")
	a.do("DELETE", "/api/parameters/shovel/%2F/s", "", 404, notFoundBody)
	a.do("DELETE", "/api/vhosts/v", "", 204, "")
	a.do("GET", "/api/parameters", "", 200, `[]`)
}

func TestGlobalParameters(t *testing.T) {
	a := newAPI(t)
	a.do("GET", "/api/global-parameters", "", 200, `[]`)
	a.do("PUT", "/api/global-parameters/mqtt_default_vhosts", `{"value": {"O=client,CN=guest": "/"}}`, 201, "")
	a.do("PUT", "/api/global-parameters/n", `{"value":null}`, 201, "")
	a.do("PUT", "/api/global-parameters/n", `{"value":[1,2.50]}`, 204, "")
	a.do("PUT", "/api/global-parameters/n", `{"name":"n"}`, 400, `{"reason":"[{key_missing,value}]"}`)
	a.do("GET", "/api/global-parameters", "", 200, `[{"name":"mqtt_default_vhosts","value":{"O=client,CN=guest":"/"}},{"name":"n","value":[1,2.5]}]`)
	a.do("GET", "/api/global-parameters/n", "", 200, `{"name":"n","value":[1,2.5]}`)
	a.do("DELETE", "/api/global-parameters/n", "", 204, "")
	a.do("DELETE", "/api/global-parameters/n", "", 404, notFoundBody)
	a.do("GET", "/api/global-parameters/n", "", 404, notFoundBody)
	a.do("PUT", "/api/global-parameters/consumer_timeout", `{"value":"1h"}`, 400, `{"reason":"consumer_timeout must be a whole number of milliseconds, or 0 for no timeout"}`)
	a.do("PUT", "/api/global-parameters/consumer_timeout", `{"value":3600000}`, 201, "")
	a.do("PUT", "/api/cluster-name", `{"name":"a \"name\""}`, 204, "")
	a.do("GET", "/api/global-parameters/cluster_name", "", 200, `{"value":"a \"name\""}`)
	a.do("PUT", "/api/cluster-name", `{}`, 400, `{"reason":"[{key_missing,name}]"}`)
}

func TestMQTTVHostParameters(t *testing.T) {
	a := newAPI(t)
	const ports, names = "/api/global-parameters/mqtt_port_to_vhost_mapping", "/api/global-parameters/mqtt_default_vhosts"
	for _, value := range []string{`null`, `"v"`, `["v"]`, `{"1883":1}`, `{"1883":""}`, `{"":"v"}`} {
		a.do("PUT", ports, `{"value":`+value+`}`, 400, "")
		a.do("PUT", names, `{"value":`+value+`}`, 400, "")
	}
	for _, port := range []string{"0", "65536", "01883", "+1883", "mqtt"} {
		a.do("PUT", ports, `{"value":{"`+port+`":"v"}}`, 400, "")
	}
	a.do("PUT", ports, `{"value":[]}`, 201, "")
	a.do("POST", "/api/definitions", `{"global_parameters":[{"name":"mqtt_port_to_vhost_mapping","value":[["1883","v"]]}]}`, 204, "")
	a.do("GET", ports, "", 200, `{"value":{"1883":"v"}}`)
}

func TestFederationIsNotSilent(t *testing.T) {
	a := newAPI(t)
	a.do("POST", "/api/definitions", `{"parameters":[{"component":"federation-upstream","vhost":"/","name":"u","value":{"uri":"amqp://a"}}]}`,
		200, `{"left_out":[],"warnings":["federation parameters are stored but have no effect yet; use shovels"]}`)
	a.do("GET", "/api/parameters", "", 200, `[{"name":"u"}]`)
	a.do("PUT", "/api/policies/%2F/p", `{"pattern":"","definition":{"federation-upstream":"u"}}`, 400, "")
	a.do("PUT", "/api/policies/%2F/p", `{"pattern":"","definition":{"federation-upstream-set":"all"}}`, 400, "")
}
