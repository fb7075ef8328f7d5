import{a as o,b as r,c as m}from"./chunk-F5U6C736.js";import"./chunk-OF4OKUYV.js";import"./chunk-6XEQQVT4.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
