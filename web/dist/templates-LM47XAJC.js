import{a as o,b as r,c as m}from"./chunk-HI7BWUNV.js";import"./chunk-J5J5Y664.js";import"./chunk-B4UYCKWL.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
