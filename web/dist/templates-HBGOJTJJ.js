import{a as o,b as r,c as m}from"./chunk-YQRAOKF3.js";import"./chunk-SWQNSG6V.js";import"./chunk-WNTHH6RR.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
