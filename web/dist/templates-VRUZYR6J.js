import{a as o,b as r,c as m}from"./chunk-H2K72IMC.js";import"./chunk-4GRIRF4L.js";import"./chunk-LC3H2VA3.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
