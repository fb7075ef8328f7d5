import{a as o,b as r,c as m}from"./chunk-RZ2EZ2ND.js";import"./chunk-B5CV7KJO.js";import"./chunk-OPT77KWD.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
