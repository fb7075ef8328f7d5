import{a as o,b as r,c as m}from"./chunk-SDKCPPBH.js";import"./chunk-EEGYJNZ6.js";import"./chunk-5ESWVJF4.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
