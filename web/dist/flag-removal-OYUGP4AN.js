import{t as o}from"./chunk-CPGTBXZ3.js";import"./chunk-342BMCD7.js";export{o as removeFlags};
