import{a as o,b as r,c as m}from"./chunk-DQ4RXG77.js";import"./chunk-WSINU677.js";import"./chunk-JJXAN63U.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
