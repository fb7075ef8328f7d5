import{a as o,b as r,c as m}from"./chunk-ZY7B27ND.js";import"./chunk-ZXDT3Q3I.js";import"./chunk-APAAW2RJ.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
