// Renders a chart as Helm does, because Debian has Helm's template libraries but not Helm.
//
// The argument is the chart's directory. Standard input is a JSON object with the built-in objects
// of Helm and with Cluster, the objects that lookup finds. Standard output maps each template to
// its text.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"text/template"

	"github.com/Masterminds/sprig"
	"sigs.k8s.io/yaml"
)

type object = map[string]any

type files string

func (directory files) Get(name string) (string, error) {
	text, err := os.ReadFile(filepath.Join(string(directory), name))
	return string(text), err
}

type versions object

func (known versions) Has(name string) bool { return known[name] != nil }

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func main() {
	var input object
	check(json.NewDecoder(os.Stdin).Decode(&input))
	input["Files"] = files(os.Args[1])
	input["Capabilities"] = object{"APIVersions": versions(input["APIVersions"].(object))}

	chart := template.New("chart").Option("missingkey=error")
	include := func(name string, data any) (string, error) {
		var text strings.Builder
		err := chart.ExecuteTemplate(&text, name, data)
		return text.String(), err
	}
	chart.Funcs(sprig.TxtFuncMap()).Funcs(template.FuncMap{
		"include": include,
		"toYaml": func(value any) (string, error) {
			text, err := yaml.Marshal(value)
			return strings.TrimSuffix(string(text), "\n"), err
		},
		"fromYaml": func(text string) (value object, err error) {
			err = yaml.Unmarshal([]byte(text), &value)
			return value, err
		},
		"lookup": func(_, kind, _, name string) object {
			var items []any
			for _, each := range input["Cluster"].([]any) {
				if found := each.(object); found["kind"] == kind {
					if found["metadata"].(object)["name"] == name {
						return found
					}
					items = append(items, found)
				}
			}
			if name == "" {
				return object{"items": items}
			}
			return object{}
		},
	})
	_, err := chart.ParseGlob(filepath.Join(os.Args[1], "templates", "*"))
	check(err)

	output := object{}
	for _, each := range chart.Templates() {
		if strings.HasSuffix(each.Name(), ".yaml") || each.Name() == "NOTES.txt" {
			output[each.Name()], err = include(each.Name(), input)
			check(err)
		}
	}
	check(json.NewEncoder(os.Stdout).Encode(output))
}
